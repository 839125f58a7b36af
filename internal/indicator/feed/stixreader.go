package feed

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/indicator/stix"
	"github.com/auroramesh/auroramesh/internal/sharing/label"
)

// stixReader converts STIX objects one by one, and does not keep their JSON. The last version of an object counts.
type stixReader struct {
	source     Source
	markings   label.Markings
	marks      map[string]*stixMarks  // by their content
	indicators []*stixIndicator       // in the order of their first valid versions; nil if ended since
	versions   map[uint64]stixVersion // by the hash of the ID
	values     map[uint64]int32       // the number of indicators by the hash of a value
	rejected   int                    // indicators without values
	size       int                    // bytes of the different values
	ended      []Omission
	list       List
}

// stixVersion is the last version of an indicator. It is all that stays of an ended one.
type stixVersion struct {
	modified int64 // in microseconds
	index    int32 // in indicators, or in ended
	hasEnded bool
}

// stixIndicator contains the fields of a valid indicator that a list needs.
type stixIndicator struct {
	id, pattern, reason string
	changed, until      time.Time
	marks               *stixMarks
	problem             string // why the pattern has no values, or empty
}

func (s Source) newSTIXReader() *stixReader {
	return &stixReader{
		source: s, markings: s.knownMarkings().Clone(), marks: map[string]*stixMarks{},
		versions: map[uint64]stixVersion{}, values: map[uint64]int32{},
	}
}

// add converts an object.
func (r *stixReader) add(data json.RawMessage) error {
	var head struct{ Type, ID string }
	if json.Unmarshal(data, &head) != nil {
		return decode(data, r.source.Name(), &head)
	}
	if strings.HasPrefix(head.ID, "indicator--") { // a misspelt type must not withdraw its values unnoticed
		head.Type = "indicator"
	}
	o := object{data: data}
	switch strings.ToLower(strings.TrimSpace(head.Type)) {
	case "marking-definition":
		if json.Unmarshal(data, &o) == nil { // otherwise the marking stays unresolved
			r.markings.Define(o.definition())
		}
	case "indicator":
		if json.Unmarshal(data, &o) != nil {
			if err := decode(withRepairedTimes(data), r.source.Name()+": "+head.ID, &o); err != nil {
				return err
			}
		}
		r.addVersion(o)
	case "ipv4-addr", "ipv6-addr", "domain-name", "url", "file", "email-addr":
		r.list.omit(head.ID, "observed objects, which are no indicators")
	}
	switch {
	case max(len(r.values), r.rejected) > MaxValues:
		return r.source.exceeds(MaxValues, "values")
	case r.size > maxText:
		return r.source.exceeds(maxText, "bytes in its values")
	case len(r.versions) > maxLines:
		return r.source.exceeds(maxLines, "indicators, including ended ones")
	}
	return nil
}

// addVersion keeps a version of an indicator, unless a later one is known.
func (r *stixReader) addVersion(o object) {
	v := stixVersion{modified: o.Modified.UnixMicro(), index: int32(len(r.indicators))}
	switch known, isKnown := r.versions[hashOf(o.ID)]; {
	case !isKnown:
	case v.modified < known.modified || v.modified == known.modified && !o.Revoked:
		return
	case known.hasEnded:
		r.ended[known.index].Count--
	default:
		r.count(r.indicators[known.index], -1)
		r.indicators[known.index], v.index = nil, known.index
	}
	changed, why := cmp.Or(o.Modified, o.Created, o.ValidFrom), o.whyEnded(r.source.Now)
	if why == "" && r.source.isTooOld(changed) {
		why = oldValues
	}
	if why != "" {
		at := slices.IndexFunc(r.ended, func(e Omission) bool { return e.What == why })
		if at < 0 {
			at, r.ended = len(r.ended), append(r.ended, Omission{What: why, First: o.ID})
		}
		r.ended[at].Count++
		v.index, v.hasEnded = int32(at), true
	} else if i := r.convert(o, changed); int(v.index) < len(r.indicators) {
		r.indicators[v.index] = i
	} else {
		r.indicators = append(r.indicators, i)
	}
	r.versions[hashOf(o.ID)] = v
}

func (r *stixReader) convert(o object, changed time.Time) *stixIndicator {
	i := &stixIndicator{id: o.ID, changed: changed, pattern: o.Pattern}
	if o.PatternType != "" && o.PatternType != "stix" {
		i.problem = "a pattern in another language than STIX"
	}
	if r.count(i, 1); i.problem != "" {
		i.pattern = shorten(i.pattern)
		return i
	}
	i.reason, i.marks = r.list.keepReason(r.source, o.ID, o.Reason()), r.marksOf(o)
	if o.ValidUntil != nil {
		i.until = *o.ValidUntil
	}
	return i
}

// count adds or subtracts the values of an indicator, and sets its problem if it has none.
func (r *stixReader) count(i *stixIndicator, change int32) {
	terms, ok := stix.ParsePattern(i.pattern)
	if !ok || i.problem != "" {
		i.problem, r.rejected = cmp.Or(i.problem, "a pattern that is more than a list of values"), r.rejected+int(change)
		return
	}
	for _, t := range terms {
		key := hashOf(t.Value)
		if r.values[key] == 0 {
			r.size += len(t.Value)
		}
		if r.values[key] += change; r.values[key] == 0 {
			r.size -= len(t.Value)
			delete(r.values, key)
		}
	}
}

// finish returns the list after the last object. bundle has the fields of the document around the objects, or is nil.
func (r *stixReader) finish(bundle []byte) (List, error) {
	outer, size := restrict(label.Found{}, bundle, r.markings), len(r.values)
	r.versions, r.values = nil, nil
	for _, e := range r.ended {
		if e.Count > 0 {
			r.list.addList(List{Omitted: []Omission{e}, Skipped: e.Count, Ended: e.Count})
		}
	}
	r.list.Items = slices.Grow(r.list.Items, size)
	for n, i := range r.indicators {
		r.indicators[n] = nil // frees its memory while the list grows
		switch {
		case i == nil:
		case i.problem != "":
			r.list.reject(i.id, i.pattern, i.problem)
		default:
			r.list.addPattern(r.source, i, i.marks.addTo(outer, r.markings))
		}
		if err := r.list.checkGrowth(r.source); err != nil {
			return List{}, err
		}
	}
	return r.list, nil
}

func (l *List) addPattern(s Source, i *stixIndicator, labels label.Found) {
	terms, _ := stix.ParsePattern(i.pattern) // it has no problem
	e := entry{where: i.id, changed: i.changed}
	e.Reason, e.TLP, e.Until = i.reason, l.labelOf(labels), i.until
	for _, t := range terms {
		if t.Type == "" {
			l.reject(i.id, t.Value, unknownType)
		} else {
			l.addCell(s, e, string(t.Type), t.Value)
		}
	}
}
