package sensor

import (
	"bytes"
	"embed"
	"reflect"
	"slices"
	"sync"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// A site recognises a record by hashes of its alert. If a correction changes the alert, a log that is read again after
// an upgrade would give duplicates. So such a record is also read as in version 0.2.0, and its alert carries the
// fingerprint of that result.
//
// To correct a mapping, first copy its released file to the folder former, and never edit it there. In Go, guard a
// correction with [draft.corrects].

// version names the rules by which a line of CEF, LEEF or fast.log is read.
type version int

const (
	current version = iota
	version030
	version020
)

//go:embed former
var formerFiles embed.FS

// formerMappings returns the mappings of version 0.2.0 that have changed, by name.
var formerMappings = sync.OnceValue(func() map[Format]*Mapping {
	all := map[Format]*Mapping{}
	for _, m := range readMappings(formerFiles, "former") {
		all[Format(m.Format)] = m
	}
	return all
})

// corrects reports whether to apply a correction that version 0.2.0 lacks. Call it only if the correction changes the
// alert, because the record is then read twice.
func (d *draft) corrects() bool {
	d.isCorrected = true
	return !d.isFormer
}

// mayDiffer reports whether version 0.2.0 may have another result with the same mapping. That version finds fewer
// labels and IOCs.
func (d *draft) mayDiffer() bool { return d.isCorrected || d.TLP != "" || len(d.IOCs.Repaired) > 0 }

// former returns the alert that version 0.2.0 creates from a record. It returns nil if that version creates none, or if
// no correction applies. data and raw are the parameters of [Options.convert], and now is its draft. The raw
// log of the result is empty if it is unchanged.
func (o Options) former(data, raw []byte, r *record, f format, now *draft) *federation.NewAlert {
	if f.name == Native || now.isExport {
		return nil
	}
	if n := o.withMisreadHost(data, raw, r, now); n != nil {
		return n
	}
	o.version = version020
	isParsedAgain := r.isLine
	if raw != nil && !hasSameFields(raw) {
		if object, ok := parseLine(string(raw), version020); ok {
			data, isParsedAgain = object, true
		}
	}
	if isParsedAgain {
		var err error
		if r, f, err = o.recognise(data); err != nil {
			return nil // version 0.2.0 has rejected the record
		}
	}
	if m := formerMappings()[f.name]; m != nil && !slices.Contains(o.Mappings, f.mapping) {
		f = m.format()
	} else if !isParsedAgain && !now.mayDiffer() {
		return nil
	}
	d := &draft{home: o.Home, isFormer: true}
	if skipped := f.apply(r, d); skipped != "" || d.err != nil {
		return nil
	}
	n := d.finish()
	if now.TLP.OrDefault().Stricter(n.TLP.OrDefault()) {
		// The record must create a new alert, unless the former one was erased. The severity is part of the hash, but
		// not of the key of an erasure, and no stored record has this one.
		n.Severity = "relabelled"
	}
	if r.isLine { // its raw log has the parsed fields
		n.RawLog = r.rawLog(raw)
	}
	return &n
}

// withMisreadHost returns the alert that version 0.3.0 creates from a line whose syslog header has an ISO time and no
// host, or nil if that alert is the same as now. An alert has only one fingerprint, so this version takes precedence
// over 0.2.0.
func (o Options) withMisreadHost(data, raw []byte, r *record, now *draft) *federation.NewAlert {
	if raw == nil && !r.isLine || r.has("syslog_host") || !isoTime.Match(r.fields["syslog_time"]) {
		return nil
	}
	if object, ok := parseLine(string(raw), version030); ok {
		data = object
	}
	o.version, o.skipsFormer = version030, true
	n, present := o.convert(data, raw).Alert, now.finish()
	if present.RawLog = r.rawLog(raw); reflect.DeepEqual(n, &present) {
		return nil
	}
	return n
}

// hasSameFields reports whether version 0.2.0 finds the same fields in a line of CEF or LEEF.
func hasSameFields(line []byte) bool {
	return bytes.HasPrefix(line, []byte("CEF:")) ||
		bytes.HasPrefix(line, []byte("LEEF:1")) && bytes.Contains(line, []byte("\t"))
}
