package feed

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/rules/label"
	"github.com/auroramesh/auroramesh/shared/stix"
)

// readSTIX reads the indicators among STIX objects. bundle is the document that contains them in its field objects, or
// nil.
func (s Source) readSTIX(all []json.RawMessage, bundle []byte) (List, error) {
	r := s.newSTIXReader()
	if err := r.add(all); err != nil {
		return List{}, err
	}
	return r.finish(bundle), nil
}

// stixReader converts STIX objects page by page, and does not keep their JSON. The last version of an object counts.
type stixReader struct {
	source     Source
	markings   label.Markings
	marks      map[string]*stixMarks // by their content
	reasons    map[string]string
	indicators []*stixIndicator // in the order of their first versions
	byID       map[string]*stixIndicator
	list       List
}

// stixIndicator contains the fields of an indicator that a list needs.
type stixIndicator struct {
	id, pattern     string
	reason          string // of its values, or why it has ended
	changed, until  time.Time
	marks           *stixMarks
	hasModified     bool // changed is the time of this version
	hasEnded        bool
	isOtherLanguage bool // of the pattern
}

// isReplacedBy reports whether o is a later version of the indicator.
func (i *stixIndicator) isReplacedBy(o object) bool {
	var modified time.Time
	if i.hasModified {
		modified = i.changed
	}
	return o.Modified.After(modified) || o.Revoked && o.Modified.Equal(modified)
}

func (s Source) newSTIXReader() *stixReader {
	return &stixReader{
		source: s, markings: s.knownMarkings().Clone(), marks: map[string]*stixMarks{}, byID: map[string]*stixIndicator{},
		reasons: map[string]string{},
	}
}

// add converts the objects of a page.
func (r *stixReader) add(objects []json.RawMessage) error {
	name := r.source.Name()
	for _, data := range objects {
		var head struct{ Type, ID string }
		if err := decode(data, name, &head); err != nil {
			return err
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
				if err := decode(withRepairedTimes(data), name+": "+head.ID, &o); err != nil {
					return err
				}
			}
			r.addVersion(o)
		case "ipv4-addr", "ipv6-addr", "domain-name", "url", "file", "email-addr":
			r.list.omit(head.ID, "observed objects, which are no indicators")
		}
	}
	return nil
}

// addVersion keeps a version of an indicator, unless a later one is known.
func (r *stixReader) addVersion(o object) {
	switch known := r.byID[o.ID]; {
	case known == nil:
		first := r.convert(o)
		r.byID[o.ID], r.indicators = &first, append(r.indicators, &first)
	case known.isReplacedBy(o):
		*known = r.convert(o)
	}
}

func (r *stixReader) convert(o object) stixIndicator {
	i := stixIndicator{id: o.ID, changed: cmp.Or(o.Modified, o.Created, o.ValidFrom), hasModified: !o.Modified.IsZero()}
	if why := o.whyEnded(r.source.Now); why != "" {
		i.hasEnded, i.reason = true, why
		return i
	}
	i.pattern, i.isOtherLanguage = o.Pattern, o.PatternType != "" && o.PatternType != "stix"
	i.reason, i.marks = r.shared(shorten(o.Reason())), r.marksOf(o)
	if o.ValidUntil != nil {
		i.until = *o.ValidUntil
	}
	return i
}

// shared returns an earlier copy of a reason if it is recent, because the indicators of one report have the same.
func (r *stixReader) shared(reason string) string {
	const maxRecent = 1000
	if earlier, ok := r.reasons[reason]; ok {
		return earlier
	}
	if len(r.reasons) == maxRecent {
		clear(r.reasons)
	}
	r.reasons[reason] = reason
	return reason
}

// finish returns the list after the last page. bundle is the document around the objects, or nil.
func (r *stixReader) finish(bundle []byte) List {
	outer := restrict(label.Found{}, bundle, r.markings, "objects")
	r.byID = nil
	r.list.Items = slices.Grow(r.list.Items, min(len(r.indicators), MaxItems))
	for n, i := range r.indicators {
		r.indicators[n] = nil // frees its memory while the list grows
		switch {
		case i.hasEnded:
			r.list.skipEnded(i.id, i.reason)
		case i.isOtherLanguage:
			r.list.reject(i.id, i.pattern, "a pattern in another language than STIX")
		default:
			r.list.addPattern(r.source, i, i.marks.addTo(outer, r.markings))
		}
	}
	return r.list
}

func (l *List) addPattern(s Source, i *stixIndicator, labels label.Found) {
	terms, ok := stix.ParsePattern(i.pattern)
	if !ok {
		l.reject(i.id, i.pattern, "a pattern that is more than a list of values")
		return
	}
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
