package ingest

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"os"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/internal/source/logfile"
	"github.com/auroramesh/auroramesh/internal/source/sensor"
)

// input is a stream or one file of a log.
type input struct {
	name    string
	records iter.Seq2[sensor.Record, error]
	keep    func(sensor.Position) // is called when all records up to a position are done; may be nil
}

// brokenError is the reason why the rest of an input cannot be read.
type brokenError struct{ error }

func (e brokenError) Unwrap() error { return e.error }

// markStarts stores the start of each log that has no position yet, because it may be rotated before the site answers.
func (in *ingestion) markStarts(paths []string) error {
	for _, path := range paths {
		if isStream(path) || in.positions.get(path).Head != "" {
			continue
		}
		start, err := logfile.Log{Path: path}.Start()
		if err != nil {
			return err
		}
		in.positions.set(path, start)
	}
	return in.positions.save()
}

// file reads a stream, or a log from the position where the last run stopped.
func (in *ingestion) file(ctx context.Context, path string) error {
	if isStream(path) {
		return in.stream(ctx, path)
	}
	log := logfile.Log{Path: path, Gap: in.gap}
	if in.follow {
		log.Poll = pollInterval
	}
	first := true
	for f, err := range log.Files(ctx, in.positions.get(path)) {
		if err != nil {
			return err
		}
		if first && in.follow && f.Size < 0 {
			in.bar.Printf("Following %s. Press Ctrl-C to stop.", output.Plain(path))
		}
		if first = false; f.Name != path {
			in.bar.Printf("Reading the rotated file %s.", output.Plain(f.Name))
		}
		if err := in.logFile(ctx, path, f); err != nil {
			return err
		}
	}
	return nil
}

// stream reads standard input or a pipe.
func (in *ingestion) stream(ctx context.Context, path string) error {
	r := in.in
	if path != "-" {
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer f.Close()
		r = f
	}
	in.bar.Begin(-1)
	return in.records(ctx, input{name: path, records: sensor.Read(r, in.options)})
}

// logFile reads one file of the log at path, and saves the position.
func (in *ingestion) logFile(ctx context.Context, path string, f *logfile.File) error {
	in.bar.Begin(f.Size)
	src := input{name: f.Name, records: f.Records(in.options)}
	if in.positions.path != "" {
		src.keep = func(p sensor.Position) { in.positions.set(path, f.Mark(p)) }
	}
	err := in.records(ctx, src)
	if errors.As(err, new(brokenError)) && ctx.Err() == nil && f.Rotated() { // it must not stop the newer files
		in.gap(fmt.Errorf("the last records of %s are missing: %w", f.Name, err))
		err = nil
	}
	if serr := in.positions.save(); err == nil {
		err = serr
	}
	return err
}

// gap reports a part of a log that cannot be read.
func (in *ingestion) gap(reason error) {
	in.bar.Printf("auroramesh: warning: %s", output.Plain(reason.Error()))
	if len(in.summary.Gaps) < maxRejections {
		in.summary.Gaps = append(in.summary.Gaps, reason.Error())
	}
}
