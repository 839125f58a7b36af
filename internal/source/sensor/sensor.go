// Package sensor converts the records of security sensors to alerts.
//
// [Read] splits a stream into records and holds one record at a time. [Map] converts one record. The result is an
// alert, the kind of a record that is not an alert (such as a flow), or an error that names the field, the value and
// what is allowed. An invalid record does not affect the others.
//
// Each format has a table of mappings, from which docs/reference/formats.md is generated. Most formats are a [Mapping]
// in the folder formats. Formats that need more are written in Go: Suricata EVE, Wazuh alerts, OCSF Detection Findings
// and the JSON of the site's own API.
//
// To add a built-in format, put a mapping in formats and a sample in testdata/formats, and run
//
//	go test ./internal/source/sensor -run Documented -update
//
// Before you change a released mapping, read former.go.
package sensor

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"iter"
	"maps"
	"net/netip"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/sharing/label"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Options configure [Read] and [Map].
type Options struct {
	Format Format // the default is Auto
	// Mappings are further formats. They are tried before the built-in formats.
	Mappings []*Mapping
	// Home lists the site's own public networks. Like private addresses, their addresses are assets and not IOCs.
	Home []netip.Prefix
	// Domains lists the site's own domains in lower case; see [Options.AddHome]. Their hosts, URLs and email addresses
	// are no IOCs.
	Domains []string
	// Zone is the time zone of times without one, unless a mapping names a zone. The default is UTC.
	Zone *time.Location
	// From is the position at which [Read] resumes: [Record.Next] of an earlier call. The reader must be at
	// From.Offset.
	From Position
	// MaxBytes limits the stream after decompression. 0 is no limit. A longer stream ends with the error TooLarge.
	MaxBytes int64
	// Markings gives labels to markings, in lower case, that are unknown. An empty label restricts nothing.
	Markings map[string]federation.TLP

	explanation  *Explanation // of the next record, or nil
	around       label.Found  // the labels of the table or list that contains the next record
	skips020     bool         // version 0.2.0 cannot have read the record
	dropsSkipped bool         // nobody needs the fields of a line that is skipped
	carriers     int          // the number of records around the next one; see carried.go
	version      version      // whose rules read the records; see former.go
}

// Record is one record of a stream. Exactly one of Alert, Skipped and Refused is set.
type Record struct {
	Line int // the line on which the record begins, from 1
	// Next is the position after the record. It is zero if the stream is compressed or UTF-16, because such a stream
	// can only be read from its start.
	Next    Position
	Alert   *federation.NewAlert
	Skipped string // the kind of a record that is not an alert, such as "suricata flow"
	Refused error  // the reason why the record is invalid
	// Text is the start of an invalid record. It is empty if the record is valid, or could not be kept in memory.
	Text string
	// Unresolved is a marking of the record that is no known label. The alert is then amber+strict or red.
	Unresolved string
	// Warning names the parts of the record or of its document that could not be read, or is empty.
	Warning string
	// Former is the alert of the newest released version that may read the record in another way, or nil. Alert.Former
	// is its fingerprint. See also [Record.Identify].
	Former *federation.NewAlert

	// older is like Former, for the versions before it. An array keeps the type comparable.
	older [version020 - 1]*federation.NewAlert
}

// Read returns the records of r in order. It decompresses gzip, bzip2 and zstd, and converts UTF-16. An error ends the
// stream: either r failed, or the start of the next record cannot be found after a syntax error. The error names the
// line. The records of a [List] wait for the end of their document, which can have a label.
func Read(r io.Reader, o Options) iter.Seq2[Record, error] {
	return func(yield func(Record, error) bool) {
		text, encoded := limited(r, o.MaxBytes), false
		if o.From.Offset == 0 {
			var err error
			if text, encoded, err = decode(r, o.MaxBytes, nil); err != nil {
				yield(Record{Line: 1}, err)
				return
			}
		}
		stream := &spool{r: text}
		defer stream.close()
		s := o.newSplitter(stream)
		s.source = stream
		for rec, err := range o.records(s) {
			if encoded {
				rec.Next = Position{}
			}
			if !yield(rec, err) {
				return
			}
		}
	}
}

// records converts the records of a splitter.
func (o Options) records(s *splitter) iter.Seq2[Record, error] {
	return func(yield func(Record, error) bool) {
		o.Markings = label.Markings(o.Markings).Clone() // the records add their definitions
		for {
			v, err := s.next()
			if errors.Is(err, io.EOF) {
				return
			}
			rec := Record{Line: v.line, Next: v.next}
			switch {
			case err != nil:
				rec = Record{Line: s.line, Next: s.position()}
			case v.err != nil:
				rec.Refused, rec.Text = v.err, excerpt(nil, v.raw)
			case v.skipped != "" && o.explanation == nil:
				rec.Skipped = v.skipped
			default:
				o.around = s.around
				rec = o.convert(v.data, v.raw)
				if rec.Line, rec.Next = v.line, v.next; rec.Refused != nil {
					rec.Text = excerpt(v.data, v.raw)
				}
				if rec.Alert != nil && s.listWarning != "" {
					rec.Warning = strings.TrimSuffix(s.listWarning+"; "+rec.Warning, "; ")
				}
			}
			if !yield(rec, err) || err != nil {
				return
			}
		}
	}
}

// limited returns a reader that fails if r has more than limit bytes. 0 is no limit.
func limited(r io.Reader, limit int64) io.Reader {
	if limit <= 0 {
		return r
	}
	return &limitedReader{r, limit, limit}
}

// limitedReader returns an error if r has more than limit bytes.
type limitedReader struct {
	r           io.Reader
	left, limit int64
}

// Read implements io.Reader.
func (l *limitedReader) Read(p []byte) (int, error) {
	n, err := l.r.Read(p)
	if l.left -= int64(n); l.left < 0 {
		return 0, fault.New(fault.TooLarge, "the limit is %d bytes after decompression", l.limit)
	}
	return n, err
}

// Map converts one record. It returns an alert, the kind of a record that is not an alert, or an error. If the record
// says that no action is needed, the alert has Closed set.
func Map(data []byte, o Options) (alert *federation.NewAlert, skipped string, err error) {
	rec := Convert(data, o)
	return rec.Alert, rec.Skipped, rec.Refused
}

// Convert is like [Map], but also returns the warnings. The result has no position.
func Convert(data []byte, o Options) Record {
	outermost := o
	outermost.dropsSkipped = true
	v := outermost.parse(data)
	if v.err != nil {
		return Record{Refused: v.err, Text: excerpt(data, nil)}
	}
	if v.skipped != "" {
		return Record{Skipped: v.skipped}
	}
	o.skips020 = true // it had no sources
	if o.Markings != nil {
		o.Markings = maps.Clone(o.Markings) // the record may be a definition
	}
	rec := o.convert(v.data, v.raw)
	if rec.Refused != nil {
		rec.Text = excerpt(data, nil)
	}
	return rec
}

// excerpt returns the start of a record for [Record.Text]. raw is its original text if it was not in JSON.
func excerpt(data, raw []byte) string {
	if raw != nil {
		data = raw
	}
	return string(data[:min(len(data), federation.MaxRejectedText+1)])
}

// convert converts a record in JSON. raw is the original text of a record that had another format, and nil otherwise.
// The result has no position.
func (o Options) convert(data, raw []byte) Record {
	if raw == nil { // otherwise this package has encoded the object
		if err := checkObject(data); err != nil {
			return Record{Refused: err}
		}
	}
	rec, f, err := o.recognise(asUTF8(data, o.version))
	if err == nil && f.mapping == nil {
		err = rec.checkDecodable()
	}
	if err != nil {
		return Record{Refused: err}
	}
	if m := f.mapping.in(o.version); m != f.mapping {
		f = m.format()
	}
	rec.defineMarking(o.Markings)
	d := o.newDraft()
	if o.explanation != nil {
		o.explanation.begin(rec, f, o.Mappings, d)
	}
	if skipped := d.mapRecord(rec, f); d.err != nil || skipped != "" {
		return Record{Skipped: skipped, Refused: d.err}
	}
	d.addLabels(rec, f, o.around)
	o.addCarried(d, rec, f)
	n := d.NewAlert
	if f.name != Native {
		n = d.finish()
		n.RawLog = rec.rawLog(raw, o.version)
	}
	if err := n.Validate(); err != nil {
		return Record{Refused: err}
	}
	result := Record{Alert: &n, Unresolved: truncate(d.unresolved, maxNames), Warning: strings.Join(d.warnings, "; ")}
	if o.explanation == nil {
		if err := o.addFormer(&result, data, raw, rec, f, d); err != nil {
			return Record{Refused: err}
		}
	}
	return result
}

func (o Options) newDraft() *draft {
	return &draft{home: o.site(), zone: o.Zone, markings: o.Markings, version: o.version}
}

// checkObject returns an error unless data is a valid JSON object.
func checkObject(data []byte) error {
	isValid := json.Valid(data)
	isText := len(data) == 0 || data[0] != '{' && data[0] != '['
	switch {
	case isValid && data[0] == '{':
		return nil
	case isValid:
		return fault.New(fault.Invalid, "a record must be a JSON object")
	case isText && len(data) > maxText:
		return tooLarge(len(data), maxText)
	case isText && bytes.IndexByte(data, '\r') >= 0:
		return fault.New(fault.Invalid, "the lines end with CR alone: save the file with LF or CRLF")
	case isText:
		return fault.New(fault.Invalid, "unknown text: a record is a JSON object, a line of CEF, LEEF or fast.log, "+
			"or a row of CSV after a header with the names of the columns; a mapping with the key line can describe other text")
	case isTooDeep(data):
		return errTooDeep
	}
	return fault.New(fault.Invalid, "invalid JSON: %v", syntaxError(data))
}

func syntaxError(data []byte) error {
	var v json.RawMessage
	return json.Unmarshal(data, &v)
}
