package source

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"time"

	"github.com/auroramesh/auroramesh/internal/source/logfile"
	"github.com/auroramesh/auroramesh/internal/source/poll"
	"github.com/auroramesh/auroramesh/internal/source/sensor"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Sample passes the records of a file or a product to add, from the start and without a cursor. It stops at the first
// error of add.
func (s Source) Sample(ctx context.Context, o sensor.Options, now func() time.Time,
	add func(sensor.Record) error) error {
	if s.Kind() != federation.SourceFile {
		_, err := s.PollOnce(ctx, o, s.FirstPosition(now()), new(poll.Memory), now,
			func(page []sensor.Record, _ poll.Position) error {
				for _, r := range page {
					if err := add(r); err != nil {
						return err
					}
				}
				return nil
			})
		return err
	}
	folder, ok := logfile.FolderAt(s.File)
	if !ok {
		return sampleFile(ctx, s.File, o, add)
	}
	all, err := folder.List()
	if err == nil && len(all) == 0 {
		return fmt.Errorf("%s has no file with content yet", s.File)
	}
	for _, e := range all {
		if err := sampleFile(ctx, e.Path, o, add); err != nil {
			return err
		}
	}
	return err
}

func sampleFile(ctx context.Context, path string, o sensor.Options, add func(sensor.Record) error) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	for r, err := range sensor.Read(f, o) {
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		if err := add(r); err != nil {
			return err
		}
	}
	return nil
}
