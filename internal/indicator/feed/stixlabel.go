package feed

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/internal/sharing/label"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// stixMarks contains the parts of an indicator that give it its label. The label itself is known only at the end of
// the source, because the definition of a marking can be on a later page.
type stixMarks struct {
	refs, tags []string
	// The labels at any level of the indicator count only if they forbid sharing. nested is the strictest known one, and
	// unknown is JSON with the markings that have no definition yet.
	nested  federation.TLP
	unknown []byte
}

// marksOf returns the marks of an indicator. Indicators with equal marks share their memory.
func (r *stixReader) marksOf(o object) *stixMarks {
	marks := stixMarks{refs: slices.Clone(o.Markings)}
	for _, part := range o.Granular {
		marks.refs = append(marks.refs, part.Marking)
	}
	for _, tag := range o.Labels {
		var found label.Found
		if found.AddTag(tag, r.markings); found.TLP != "" {
			marks.tags = append(marks.tags, tag)
		}
	}
	marks.nested, marks.unknown = nestedLabels(o.data, r.markings)
	key := fmt.Sprintf("%q", marks)
	if r.marks[key] == nil {
		r.marks[key] = &marks
	}
	return r.marks[key]
}

// addTo returns found with the labels of the indicator.
func (s stixMarks) addTo(found label.Found, m label.Markings) label.Found {
	for _, ref := range s.refs {
		found.AddValue(ref, m)
	}
	for _, tag := range s.tags {
		found.AddTag(tag, m)
	}
	found.TLP = label.Strictest(found.TLP, s.nested)
	return restrict(found, s.unknown, m)
}

// nestedLabels returns the strictest known label in data that forbids sharing, and JSON with the unknown markings or
// nil. If there are very many of them, this JSON is data itself.
func nestedLabels(data []byte, m label.Markings) (federation.TLP, []byte) {
	// A search names only the first unknown marking. So each one counts as harmless until the last search has ended.
	var unknown []string
	defer func() {
		for _, marking := range unknown {
			delete(m, strings.ToLower(marking))
		}
	}()
	found := restrict(label.Found{}, data, m)
	if found.Unresolved == "" {
		return found.TLP, nil
	}
	for found.Unresolved != "" && len(unknown) < maxUnresolved {
		unknown = append(unknown, found.Unresolved)
		m[strings.ToLower(found.Unresolved)] = ""
		found = restrict(label.Found{}, data, m)
	}
	small, err := json.Marshal(map[string][]string{"marking_ref": unknown})
	if err != nil || found.Unresolved != "" {
		return "", data
	}
	return found.TLP, small
}
