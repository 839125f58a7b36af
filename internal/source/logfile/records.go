package logfile

import (
	"encoding/json"
	"fmt"
	"iter"
	"sync"

	"github.com/auroramesh/auroramesh/internal/source/sensor"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Records returns the records of the file from its Start on, as [sensor.Read] does. A record that has neither an ID nor
// a time gets an ID from its position. Otherwise the site would count it again when the file is read again.
func (f *File) Records(o sensor.Options) iter.Seq2[sensor.Record, error] {
	o.From = f.Start
	return func(yield func(sensor.Record, error) bool) {
		file := sync.OnceValue(f.Fingerprint) // a followed file may be empty before its first record
		for r, err := range sensor.Read(f, o) {
			if r.Alert != nil && err == nil {
				err = r.Identify(func(n *federation.NewAlert) error { return setID(n, file(), r) })
			}
			if !yield(r, err) || err != nil {
				return
			}
		}
	}
}

// setID derives a missing ID from the content of a record and its position in a file.
func setID(n *federation.NewAlert, file string, r sensor.Record) error {
	if n.ExternalID != "" || n.ObservedAt != nil {
		return nil
	}
	hashed := *n
	// The ID must equal that of version 0.4.0, which lacks these fields.
	hashed.FormerTitle, hashed.FormerAssets, hashed.FormerIOCs = "", nil, nil
	hashed.Inner = federation.InnerRecord{}
	content, err := json.Marshal(hashed)
	if err != nil {
		return fmt.Errorf("encoding a record: %w", err)
	}
	n.ExternalID = "file:" + hash(fmt.Appendf(content, "%s %d %d", file, r.Line, r.Next.Offset))
	return nil
}
