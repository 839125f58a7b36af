package sensor

import (
	"bytes"
	"embed"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/auroramesh/auroramesh/internal/kit/textutil"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// Format is the format of a record.
type Format string

// The formats that are implemented in Go. [Formats] returns all formats.
const (
	Auto     Format = "auto" // detected for each record
	Suricata Format = "suricata"
	Wazuh    Format = "wazuh"
	OCSF     Format = "ocsf"
	Native   Format = "native" // the body of POST /api/v1/alerts
)

// Formats returns every format.
func Formats() []Format {
	all := []Format{Auto, Suricata, Wazuh, OCSF, Native}
	for _, m := range builtIn() {
		all = append(all, Format(m.Format))
	}
	return all
}

// FormatNames lists the formats for error messages, with those of the given mappings.
func FormatNames(mappings ...*Mapping) string {
	names := textutil.Strings(Formats())
	for _, m := range mappings {
		names = append(names, m.Format)
	}
	return textutil.Enumerate(names, "or")
}

//go:embed formats
var formatFiles embed.FS

// builtIn returns the mappings in the folder formats, sorted by name.
var builtIn = sync.OnceValue(func() []*Mapping { return readMappings(formatFiles, "formats") })

// readMappings returns the mappings in a folder that is part of the binary.
func readMappings(from embed.FS, folder string) []*Mapping {
	files, err := from.ReadDir(folder)
	if err != nil {
		panic(err)
	}
	var all []*Mapping
	for _, f := range files {
		data, err := from.ReadFile(folder + "/" + f.Name())
		if err != nil {
			panic(err)
		}
		m, err := ReadMapping(bytes.NewReader(data))
		if err != nil {
			panic(f.Name() + ": " + err.Error()) // every test finds this
		}
		all = append(all, m)
	}
	return all
}

// record is a record of a sensor in JSON.
type record struct {
	data   []byte
	root   node
	fields map[string]json.RawMessage
	// envelope is the record that contains this one, or nil.
	envelope *record
	decoded  any  // caches the struct of a format in Go, because a record can be mapped twice
	isLine   bool // its envelope has it as a line of text
}

// newRecord returns the record in a valid JSON object, or an error if it exceeds a limit.
func newRecord(data []byte) (*record, error) {
	root, err := parseTree(data)
	if err != nil {
		return nil, err
	}
	size := 0
	for range root.children() {
		size++
	}
	r := &record{data: data, root: root, fields: make(map[string]json.RawMessage, size)}
	for field := range root.children() {
		r.fields[field.name()] = field.raw()
	}
	return r, nil
}

// has reports whether the record has all of the fields.
func (r *record) has(names ...string) bool {
	for _, name := range names {
		if _, ok := r.fields[name]; !ok {
			return false
		}
	}
	return true
}

// checkDecodable returns an error if the record is too large to be decoded into structs and maps.
func (r *record) checkDecodable() error {
	if len(r.root.tree.spans) > maxDecodedValues {
		return exceeded(maxDecodedValues, "values, which is the limit of its format")
	}
	return nil
}

// format converts the records of one format.
type format struct {
	name Format
	// fits reports whether a record has the format.
	fits func(*record) bool
	// apply fills the draft. If the record is not an alert, it returns the kind of the record.
	apply func(*record, *draft) (skipped string)
	// carries are the fields that can have the record of another product.
	carries []path
	// mapping is nil for formats in Go.
	mapping *Mapping
	// encoding is nil unless the records have one of the further encodings of the mapping.
	encoding *encoding
}

func (f format) readsLines() bool {
	return f.mapping != nil && f.mapping.Line != nil && f.encoding == nil
}

// goFormats are the formats that are implemented in Go, except the native one.
var goFormats = []format{
	{name: Suricata, fits: isSuricata, apply: mapSuricata},
	{name: OCSF, fits: isOCSF, apply: mapOCSF, carries: []path{mustPath("raw_data")}},
	{name: Wazuh, fits: isWazuh, apply: mapWazuh, carries: wazuhCarries},
}

func (m *Mapping) format() format {
	return format{
		name: Format(m.Format), mapping: m, carries: m.Carries.paths(),
		fits:  func(r *record) bool { return (len(m.when) > 0 || m.Line != nil) && matches(r.root, m.when) },
		apply: func(r *record, d *draft) string { return m.mapRecord(m.view(r.root, nil), d) },
	}
}

// builtInFormats returns the formats in the order in which they are tried.
var builtInFormats = sync.OnceValue(func() []format {
	all := slices.Clone(goFormats)
	for _, m := range builtIn() {
		all = append(all, m.format())
	}
	return append(all, format{name: Native, fits: isNative, apply: mapNative})
})

// formats returns the formats of the options in the order in which they are tried.
func (o Options) formats() ([]format, error) {
	all := builtInFormats()
	if len(o.Mappings) > 0 {
		own := make([]format, 0, len(o.Mappings)+len(all))
		for _, m := range o.Mappings {
			own = append(own, m.format())
		}
		all = append(own, all...)
	}
	if o.Format == "" || o.Format == Auto {
		return all, nil
	}
	for _, f := range all {
		if f.name == o.Format {
			return []format{f}, nil
		}
	}
	var wrong fault.Fields
	wrong.Add("format", string(o.Format), FormatNames(o.Mappings...))
	return nil, wrong.Err("unknown format")
}

// CheckFormat returns an error if the format of the options is unknown.
func (o Options) CheckFormat() error {
	_, err := o.formats()
	return err
}

// recognise returns the record in data without its envelopes, and its format.
func (o Options) recognise(data []byte) (*record, format, error) {
	all, err := o.formats()
	if err != nil {
		return nil, format{}, err
	}
	outermost, err := newRecord(data)
	if err != nil {
		return nil, format{}, err
	}
	innermost, f, err := o.searchEncoded(outermost, all)
	if err != nil || f.apply != nil {
		return innermost, f, err
	}
	if len(all) == 1 { // the caller has chosen the format
		return outermost, all[0], nil
	}
	for _, m := range o.Mappings {
		if c := failed(innermost.root, m.when); c != nil && m.Line == nil {
			return nil, format{}, fault.New(fault.Invalid, "no format fits; the mapping %s does not, because %s",
				m.Format, c.failure())
		}
	}
	names := slices.Sorted(maps.Keys(innermost.fields))
	return nil, format{}, fault.New(fault.Invalid, "no format fits a record with the fields %s: a mapping can describe it",
		oneLine(strings.Join(names, ", "), maxNames))
}

// search returns the first record that has one of the formats: r itself, or a record in at most depth envelopes. If
// there is none, it returns the innermost record of the first envelopes and the zero format.
func (o Options) search(r *record, all []format, depth int) (*record, format, error) {
	if name := r.root.text(lineFormatField); name != "" {
		for _, f := range all {
			if f.readsLines() && f.name == Format(name) && f.fits(r) {
				return r, f, nil
			}
		}
	}
	for _, f := range all {
		if !f.readsLines() && f.fits(r) {
			return r, f, nil
		}
	}
	innermost := r
	if depth == 0 {
		return r, format{}, nil
	}
	for inner, err := range r.enveloped(o) {
		if err != nil {
			return nil, format{}, err
		}
		inner.envelope = r
		found, f, err := o.search(inner, all, depth-1)
		if err != nil || f.apply != nil {
			return found, f, err
		}
		if innermost == r {
			innermost = found
		}
	}
	return innermost, format{}, nil
}

// maxNames is the maximum length of a list of field names in characters.
const maxNames = 200
