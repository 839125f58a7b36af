package federation

import (
	"slices"
)

// CaseValue is an IOC or an asset of a case.
type CaseValue struct {
	Type  string `json:"type,omitempty"` // an [IOCType] or [Asset]; a request may omit it
	Value string `json:"value"`
	// EntryID is the ID of the note with which a person added the value. It is empty for a value of an alert.
	EntryID string `json:"entry_id,omitempty"`
}

// ValueNoteBody is the body of an [EntryNote] that adds a value to a case or removes one. It is a note, so that older
// versions can show and erase it.
type ValueNoteBody struct {
	Adds *CaseValue `json:"adds,omitempty"`
	// Removes is a [CaseValue.EntryID]. A removal does not repeat the value, so that one erasure suffices.
	Removes string `json:"removes,omitempty"`
	NoteBody
}

// CaseValues contains the IOCs and assets of a case, and the other cases of this site that have one of the IOCs.
type CaseValues struct {
	Items   []CaseValue `json:"items"`
	Omitted int         `json:"omitted,omitempty"` // number of values that do not fit into the response
	Related FoundCases  `json:"related"`
}

// FoundCases names up to [MaxNewestFound] matching cases, in the order of the list of cases.
type FoundCases struct {
	Items []FoundCase `json:"items"`
	Total int         `json:"total"`
}

// FoundCase is a case that contains a value.
type FoundCase struct {
	ID       string   `json:"id"`
	Title    string   `json:"title"`
	Severity Severity `json:"severity"`
	Closed   bool     `json:"closed"`
	Matched  string   `json:"matched,omitempty"` // the first matching value; empty if a text matches
}

// AllValues returns the own values of the case and then those of the given alerts, each once.
func (c Case) AllValues(alerts []Alert) []CaseValue {
	all, seen := []CaseValue{}, map[[2]string]bool{}
	add := func(v CaseValue) {
		if key := [2]string{v.Type, v.Value}; !seen[key] {
			all, seen[key] = append(all, v), true
		}
	}
	for _, v := range c.Values {
		add(v)
	}
	for _, a := range alerts {
		for _, i := range a.IOCs {
			add(CaseValue{Type: string(i.Type), Value: i.Value})
		}
		for _, name := range a.AffectedAssets {
			add(CaseValue{Type: Asset, Value: name})
		}
	}
	return all
}

// applyValue applies the note with the given ID to the own values of the case.
func (c *Case) applyValue(id string, b ValueNoteBody) {
	if b.Removes != "" {
		c.Values = slices.DeleteFunc(c.Values, func(v CaseValue) bool { return v.EntryID == b.Removes })
	}
	if v := b.Adds; v != nil && storable(v.Value) && (v.Type == Asset || slices.Contains(IOCTypes(), IOCType(v.Type))) {
		c.Values = append(c.Values, CaseValue{v.Type, v.Value, id})
	}
}
