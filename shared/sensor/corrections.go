package sensor

import (
	_ "embed" // for corrections.yaml
	"slices"
	"sync"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"
)

//go:embed corrections.yaml
var correctionsFile []byte

// mappings030 returns the mappings of version 0.3.0 that have changed since, by the present mapping. Their conditions
// select the records whose alerts can differ.
var mappings030 = sync.OnceValue(func() map[*Mapping]*Mapping {
	var changes map[string]yaml.Node
	if err := yaml.Unmarshal(correctionsFile, &changes); err != nil {
		panic(err) // every test finds this
	}
	all := map[*Mapping]*Mapping{}
	for _, present := range builtIn() {
		keys, ok := changes[present.Format]
		if !ok {
			continue
		}
		m := *present
		m.Only, m.Routine = nil, routine{} // only alerts are read again
		if err := keys.Decode(&m); err != nil {
			panic(err)
		}
		if err := m.compile(); err != nil {
			panic(err)
		}
		all[present] = &m
	}
	return all
})

// corrects030 is like [draft.corrects] for a correction that version 0.3.0 lacks too.
func (d *draft) corrects030() bool {
	d.isCorrected030 = true
	return d.version == current
}

// differs030 reports whether version 0.3.0 may create another alert from a record. For the parameters, see
// [Options.alert020].
func differs030(data, raw []byte, r *record, f format, now *draft) bool {
	if m := mappings030()[f.mapping]; m != nil && matches(r.root, m.when) {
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
