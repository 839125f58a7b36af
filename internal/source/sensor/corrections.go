package sensor

import (
	"bytes"
	"cmp"
	_ "embed" // for corrections.yaml
	"slices"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"
)

//go:embed corrections.yaml
var correctionsFile []byte

// releasedMappings returns the mappings of each version that differ from those of the next one, by the mapping of that
// next version. Their conditions select the records whose alerts can differ.
var releasedMappings = sync.OnceValue(func() map[version]map[*Mapping]*Mapping {
	var changes map[string]map[string]yaml.Node
	if err := yaml.Unmarshal(correctionsFile, &changes); err != nil {
		panic(err) // every test finds this
	}
	names := map[version]string{version060: "0.6.0", version050: "0.5.0", version040: "0.4.0", version030: "0.3.0"}
	all := map[version]map[*Mapping]*Mapping{version060: {}, version050: {}, version040: {}, version030: {}}
	for _, next := range builtIn() {
		for v := version060; v <= version030; v++ {
			if keys, ok := changes[names[v]][next.Format]; ok {
				all[v][next] = next.withKeys(keys)
				next = all[v][next]
			}
		}
	}
	return all
})

// withKeys returns a copy of a built-in mapping with the keys of a released version.
func (m *Mapping) withKeys(keys yaml.Node) *Mapping {
	released := *m
	released.Only, released.Routine = nil, routine{} // only alerts are read again
	released.Line, released.Encodings, released.Fields = nil, nil, nil
	if err := keys.Decode(&released); err != nil {
		panic(err)
	}
	released.Line = cmp.Or(released.Line, m.Line)
	if err := released.compile(); err != nil {
		panic(err)
	}
	return &released
}

// in returns the mapping as a version has it. m can be nil.
func (m *Mapping) in(v version) *Mapping {
	for next := version060; next <= v; next++ {
		m = cmp.Or(releasedMappings()[next][m], m)
	}
	return m
}

// hasOtherKeys reports whether the mapping for a record has changed after the version v.
func hasOtherKeys(r *record, f format, v version) bool {
	m := releasedMappings()[v][f.mapping.in(v-1)]
	return m != nil && matches(r.root, m.when)
}

// corrects060 is like [draft.corrects] for a correction that all versions up to 0.6.0 lack.
func (d *draft) corrects060() bool {
	d.isCorrected060 = true
	return d.version == current
}

// wazuhSyslog is a format that version 0.6.0 lacks. That version can find the record of another product in such a line.
const wazuhSyslog Format = "wazuhsyslog"

// differs060 reports whether version 0.6.0 may create another alert from a record. now is its draft.
func differs060(r *record, f format, now *draft) bool {
	return now.isCorrected060 || f.name == wazuhSyslog || hasOtherKeys(r, f, version060)
}

// record060 is like [Options.record040].
func (o Options) record060(data, raw []byte, r *record, f format, now *draft) (released Record, differs bool) {
	if !differs060(r, f, now) {
		return released, false
	}
	o.version = version060
	if f.name == wazuhSyslog && raw != nil && r.envelope == nil {
		line := o.parse(raw)
		if line.err != nil {
			return released, true
		}
		data, raw = line.data, line.raw
	}
	return o.convert(data, raw), true
}

// corrects050 is like [draft.corrects] for a correction that all versions up to 0.5.0 lack.
func (d *draft) corrects050() bool {
	d.isCorrected050 = true
	return d.version < version050
}

// addEVE050 adds an alert of Suricata to one of Wazuh, as versions up to 0.5.0 do.
func (d *draft) addEVE050(data []byte) {
	var e lenient[eve]
	_ = e.UnmarshalJSON(data) // never fails
	applyAll(suricataIndicators, &e.value, d)
}

// corrects040 is like [draft.corrects] for a correction that all versions up to 0.4.0 lack.
func (d *draft) corrects040() bool {
	d.isCorrected040 = true
	return d.version < version040
}

// record040 returns the result of version 0.4.0, and false if it cannot differ. For the parameters, see
// [Options.alert020].
func (o Options) record040(data, raw []byte, r *record, f format, now *draft) (released Record, differs bool) {
	o.version = version040
	differs = now.isCorrected040 || f.encoding != nil || r.isLine || hasOtherKeys(r, f, version040)
	if raw != nil && r.envelope == nil && !hasSameFields(raw) {
		if line := o.parse(raw); line.raw != nil && line.err == nil && !bytes.Equal(line.data, data) {
			data, differs = line.data, true
		}
	}
	if !differs {
		return released, false
	}
	return o.convert(data, raw), true
}

// isInNextYear reports whether a time has no year and gets the next one. Version 0.4.0 gives it the present year.
func isInNextYear(text string) bool {
	return slices.ContainsFunc([]string{"Jan  1 ", "Jan 1 ", "Jan 01 ", "01/01-"}, func(day string) bool {
		clock, ok := strings.CutPrefix(text, day)
		if !ok {
			return false
		}
		at, err := time.Parse(time.TimeOnly, prefix(clock, len(time.TimeOnly)))
		return err == nil && withYear(at, time.Now()).Year() > time.Now().Year()
	})
}

// corrects030 is like [draft.corrects] for a correction that version 0.3.0 lacks too.
func (d *draft) corrects030() bool {
	d.isCorrected030 = true
	return d.version < version030
}

// differs030 reports whether version 0.3.0 may create another alert from a record. For the parameters, see
// [Options.alert020].
func differs030(data, raw []byte, r *record, f format, now *draft) bool {
	if hasOtherKeys(r, f, version030) {
		return true
	}
	if now.isCorrected030 || !utf8.Valid(data) || !utf8.Valid(raw) {
		return true
	}
	if raw == nil && !r.isLine {
		return false
	}
	// That version lets a key replace a field of the header, and takes any word after an ISO time as the host.
	isRepeated := func(name string) bool { return r.has(extensionPrefix + name) }
	return slices.ContainsFunc(cefHeader, isRepeated) || slices.ContainsFunc(leefHeader, isRepeated) ||
		!r.has("syslog_host") && isoTime.Match(r.fields["syslog_time"])
}
