package sensor

import (
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/shared/fault"
)

// Explanation shows how a record is converted.
type Explanation struct {
	Record `json:"-"`
	Format Format `json:"format"` // empty if no format fits
	Steps  []Step `json:"steps"`
	// Reason says why the record is no alert. It is empty if Record.Skipped is the only reason.
	Reason string `json:"reason,omitempty"`
	// Unused are the fields of the record that have no effect. It is always empty for formats without a [Mapping].
	Unused []string `json:"unused,omitempty"`
	// Missing are the fields that the site's own mapping reads but the record does not have.
	Missing []string `json:"missing,omitempty"`

	draft *draft // nil if no format fits
}

// Step is a rule of the format that copied fields of the record to a field of the alert.
type Step struct {
	From  string `json:"from"` // fields of the record
	To    string `json:"to"`   // field of the alert
	Value string `json:"value"`
}

// Explain explains how one record of r is converted. It counts only the records that start at or after the given line:
// number 1 is the first of them.
func Explain(r io.Reader, o Options, line, number int) (Explanation, error) {
	e := Explanation{}
	o.explanation = &e
	for rec, err := range Read(r, o) {
		if err != nil {
			return Explanation{}, err
		}
		if rec.Line >= line {
			number--
		}
		if number == 0 {
			if e.Record = rec; e.draft != nil {
				e.Reason = e.draft.reason
			}
			return e, nil
		}
	}
	return Explanation{}, fault.New(fault.NotFound, "there are fewer records at or after line %d", line)
}

// begin prepares the explanation of a record, whose draft is still empty.
func (e *Explanation) begin(r *record, f format, mappings []*Mapping, d *draft) {
	*e = Explanation{Format: f.name, draft: d}
	if f.mapping != nil {
		e.Unused = f.mapping.unused(r.root, f.encoding)
	}
	if slices.Contains(mappings, f.mapping) {
		e.Missing = f.mapping.missing(f.mapping.view(r.root, f.encoding))
	}
	before := d.values()
	d.trace = func(from string) {
		after := d.values()
		for _, field := range slices.Sorted(maps.Keys(after)) {
			known := map[string]bool{}
			for _, v := range before[field] {
				known[v] = true
			}
			added := slices.DeleteFunc(slices.Clone(after[field]), func(v string) bool { return known[v] })
			if len(added) > 0 {
				e.Steps = append(e.Steps, Step{from, field, strings.Join(added, ", ")})
			}
		}
		before = after
	}
}

// values returns the values of each field of the alert that is set.
func (d *draft) values() map[string][]string {
	values := map[string][]string{
		"title": {d.Title}, "severity": {string(d.Severity)}, "source": {d.Source}, "external_id": {d.ExternalID},
		"tlp": {string(d.TLP)}, "asset_type": {d.AssetType},
		"affected_assets":  slices.Concat(d.AffectedAssets, d.proxies),
		"mitre_techniques": d.MitreTechniques, "description": append([]string{d.Description}, d.details...),
		"series": {d.Series}, "inner": d.innerTitles,
	}
	for _, i := range d.IOCs.Items {
		values["iocs"] = append(values["iocs"], string(i.Type)+" "+i.Value)
	}
	if d.ObservedAt != nil {
		values["observed_at"] = []string{d.ObservedAt.Format(time.RFC3339Nano)}
	}
	if d.ChangedAt != nil {
		values["changed_at"] = []string{d.ChangedAt.Format(time.RFC3339Nano)}
	}
	if d.EndedAt != nil {
		values["ended_at"] = []string{d.EndedAt.Format(time.RFC3339Nano)}
	}
	if d.Closed {
		values["closed"] = []string{"true"}
	}
	for field, all := range values {
		values[field] = slices.DeleteFunc(slices.Clone(all), func(v string) bool { return v == "" })
	}
	return values
}

// unused returns the fields of a record that the mapping does not read. e is its encoding, or nil.
func (m *Mapping) unused(record node, e *encoding) []string {
	used := map[string]bool{lineFormatField: m.Line != nil}
	paths, prefixes := m.paths(), []string{""}
	if e != nil {
		paths, prefixes = append(paths, e.Fields.paths()...), append(prefixes, e.Prefixes...)
		for _, c := range e.when {
			paths = append(paths, c.field)
		}
	}
	for _, p := range paths {
		for _, name := range p.fields() {
			for _, prefix := range prefixes {
				used[strings.ToLower(prefix+name)] = true
			}
		}
	}
	var unused []string
	leaves := map[string]bool{}
	addLeaves(leaves, "", record)
	for field := range leaves {
		parent := field[:max(0, strings.LastIndexByte(field, '.'))]
		if name := strings.ToLower(field); !used[name] && !used[strings.ToLower(parent)+".*"] {
			unused = append(unused, field)
		}
	}
	slices.Sort(unused)
	return unused
}

// missing returns the fields of the mapping that have no value in a record.
func (m *Mapping) missing(record node) []string {
	var missing []string
	for _, p := range m.paths() {
		if len(p.values(record)) == 0 {
			missing = append(missing, p.String())
		}
	}
	slices.Sort(missing)
	return slices.Compact(missing)
}

// paths returns all fields that the mapping reads.
func (m *Mapping) paths() []path {
	var all []path
	for _, r := range []rule{
		m.Title, m.Severity, m.Source, m.Description, m.ObservedAt, m.ExternalID, m.Closed, m.TLP, m.AssetType,
		m.AffectedAssets, m.Hosts, m.Sensor, m.IOCs, m.MitreTechniques, m.Accounts, m.Workloads, m.OwnHosts, m.ChangedAt,
		m.MISPAttributes, m.Connection.Client, m.Connection.Server, m.Connection.added(), m.Connection.Port,
		m.Connection.Method, m.Carries, m.InnerTitle, m.Series, m.EndedAt,
	} {
		for r := &r; r != nil; r = r.Otherwise {
			all = slices.Concat(all, r.paths(), r.With, r.ZoneFrom)
		}
	}
	all = slices.Concat(all, m.Programs.paths(), m.Fields.paths())
	for _, d := range m.Details {
		all = append(all, d.path)
	}
	for _, c := range slices.Concat(m.when, m.only, m.routine, m.unless, m.commandServer) {
		all = append(all, c.field)
	}
	return all
}

// fields returns the names of the fields that the path reads, with those in its conditions.
func (p path) fields() []string {
	var all []string
	for _, sections := range p.alternatives {
		name := ""
		for _, s := range sections {
			name = strings.TrimPrefix(name+"."+strings.Join(s.names, "."), ".")
			if s.only != nil {
				for _, inner := range s.only.field.fields() {
					all = append(all, name+"."+inner)
				}
			}
		}
		all = append(all, name)
	}
	return all
}

// addLeaves adds the names of all strings, numbers and booleans in a value to a set. It truncates long names.
func addLeaves(names map[string]bool, name string, v node) {
	switch {
	case v.isObject():
		for field := range v.children() {
			addLeaves(names, truncate(strings.TrimPrefix(name+"."+field.name(), "."), maxNames), field)
		}
	case v.isList():
		for element := range v.children() {
			addLeaves(names, name, element)
		}
	case !v.isEmpty():
		names[name] = true
	}
}
