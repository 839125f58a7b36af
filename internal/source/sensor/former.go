package sensor

import (
	"bytes"
	"cmp"
	"embed"
	"reflect"
	"slices"
	"sync"

	"github.com/auroramesh/auroramesh/internal/source/home"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// A site recognises a record by hashes of its alert. If a correction changes the alert, a log that is read again after
// an upgrade would give duplicates. So such a record is also read as in the released versions, and its alert carries
// the fingerprints of those results. ADR 34 says when the rules of a version are deleted.
//
// To correct a mapping, add the released value of each changed key to corrections.yaml. In Go, guard a correction with
// [draft.corrects060]. The folder former has the mappings of version 0.2.0: never add or edit a file there.

// version names the rules by which a record is read. An older version has a higher number.
type version int

const (
	current version = iota
	version060
	version050
	version040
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

// alert020 returns the alert that version 0.2.0 creates from a record. It returns nil if that version creates none, or
// if no correction applies. data and raw are the parameters of [Options.convert], and now is its draft. The raw
// log of the result is empty if it is unchanged.
func (o Options) alert020(data, raw []byte, r *record, f format, now *draft) *federation.NewAlert {
	if f.name == Native || now.isExport {
		return nil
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
	d := &draft{home: home.Site{Networks: o.Home}, isFormer: true, version: version020}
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
		n.RawLog = r.rawLog(raw, version020)
	}
	return &n
}

// addFormer adds the alerts that released versions create from the record, if they may differ. For the parameters, see
// [Options.alert020].
func (o Options) addFormer(result *Record, data, raw []byte, r *record, f format, now *draft) error {
	if o.version == current {
		if released, ok := o.record060(data, raw, r, f, now); ok {
			result.follow(released)
			return result.setFingerprints()
		}
	}
	if o.version < version050 && (now.isCorrected050 || hasOtherKeys(r, f, version050)) {
		o.version = version050
		result.follow(o.convert(data, raw))
		return result.setFingerprints()
	}
	if o.version < version040 {
		if released, ok := o.record040(data, raw, r, f, now); ok {
			result.follow(released)
			return result.setFingerprints()
		}
	}
	switch {
	case f.readsLines(): // version 0.3.0 has no mappings for lines
	case o.version < version030 && differs030(data, raw, r, f, now):
		if object, ok := parseLine(string(raw), version030); ok {
			data = object
		}
		o.version = version030
		result.setFormer(o.convert(data, raw))
	case !o.skips020:
		if result.Former = o.alert020(data, raw, r, f, now); result.Former != nil {
			result.Former.RawLog = cmp.Or(result.Former.RawLog, result.Alert.RawLog)
		}
	}
	return result.setFingerprints()
}

// follow is like [Record.setFormer], but adds no version whose alert is the same.
func (r *Record) follow(released Record) {
	if released.Alert == nil {
		return
	}
	n := *released.Alert
	n.Former, n.Older, n.FormerTitle, n.FormerAssets, n.FormerIOCs = "", nil, "", nil, nil
	if reflect.DeepEqual(&n, r.Alert) {
		r.Alert, r.Former, r.older = released.Alert, released.Former, released.older
	} else {
		r.setFormer(released)
	}
}

// setFormer adds the result of the previous version. The alert gets the title, the assets and the IOCs that only
// released versions find, because severity rules may name them.
func (r *Record) setFormer(released Record) {
	n, former := r.Alert, released.Alert
	if former == nil {
		return
	}
	r.Former, r.older[0] = former, released.Former
	copy(r.older[1:], released.older[:])
	if n.FormerTitle = former.FormerTitle; former.Title != n.Title {
		n.FormerTitle = former.Title
	}
	without := func(all, present []string) []string {
		return slices.DeleteFunc(all, func(v string) bool { return slices.Contains(present, v) })
	}
	assets := without(slices.Concat(former.AffectedAssets, former.FormerAssets), n.AffectedAssets)
	iocs := without(slices.Concat(iocValues(former), former.FormerIOCs), iocValues(n))
	n.FormerAssets = append(n.FormerAssets, first(assets, federation.MaxAssets)...)
	n.FormerIOCs = append(n.FormerIOCs, first(iocs, federation.MaxIOCs)...)
}

func iocValues(n *federation.NewAlert) (values []string) {
	for _, i := range n.IOCs.Items {
		values = append(values, i.Value)
	}
	return values
}

// Identify calls setID for the alert of the record, and for the alerts that released versions create from it. A caller
// that gives IDs to records without ID and time must use it, so that a site recognises them after its upgrade.
func (r Record) Identify(setID func(*federation.NewAlert) error) error {
	isChanged := false
	for _, n := range append([]*federation.NewAlert{r.Alert, r.Former}, r.older[:]...) {
		if n == nil {
			continue
		}
		before := n.ExternalID
		if err := setID(n); err != nil {
			return err
		}
		isChanged = isChanged || n.ExternalID != before
	}
	if !isChanged {
		return nil
	}
	return r.setFingerprints()
}

// setFingerprints gives the alert the fingerprints of the alerts of released versions.
func (r Record) setFingerprints() (err error) {
	if r.Former == nil {
		return nil
	}
	if r.Alert.Former, err = r.Former.Fingerprint(); err != nil {
		return err
	}
	r.Alert.Older = nil
	for _, n := range r.older {
		if n == nil {
			break
		}
		older, err := n.Fingerprint()
		if err != nil {
			return err
		}
		if older != "" && older != r.Alert.Former {
			r.Alert.Older = append(r.Alert.Older, older)
		}
	}
	return nil
}

// hasSameFields reports whether version 0.2.0 finds the same fields in a line of CEF or LEEF.
func hasSameFields(line []byte) bool {
	return bytes.HasPrefix(line, []byte("CEF:")) ||
		bytes.HasPrefix(line, []byte("LEEF:1")) && bytes.Contains(line, []byte("\t"))
}
