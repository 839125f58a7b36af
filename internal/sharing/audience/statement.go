package audience

import (
	"encoding/json"
	"maps"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// Statement says which audiences of an origin count. Sites give each other the newest one that they have. The zero
// value admits no site.
type Statement struct {
	// Number sorts the statements of an origin. It is the time in microseconds, or the previous number plus 1.
	Number int64 `json:"number"`
	// Rules is the value of [federation.AlertAudience.Rules] for new alerts.
	Rules int64 `json:"rules"`
	// Holds is set while the origin holds its alerts.
	Holds bool `json:"holds,omitempty"`
	// Peers has the number of the last stricter gate for each peer. Older audiences do not include this peer.
	Peers map[federation.SiteID]int64 `json:"peers"`
}

// kind marks a signed statement. It has the form of an entry, but is in no site log.
const kind federation.EntryKind = "audience"

// Entry returns the statement in the form in which its origin signs it.
func (s Statement) Entry(origin federation.SiteID) (federation.Entry, error) {
	body, err := federation.Marshal(s)
	return federation.Entry{Site: origin, Kind: kind, Body: body}, err
}

// Read returns the statement in a result of [Statement.Entry], and the zero value for any other entry.
func Read(e federation.Entry) Statement {
	var s Statement
	if e.Kind != kind || json.Unmarshal(e.Body, &s) != nil || len(s.Peers) > federation.MaxPassesFor {
		return Statement{}
	}
	return s
}

// Same reports whether two statements differ only in their numbers.
func (s Statement) Same(o Statement) bool {
	return s.Rules == o.Rules && s.Holds == o.Holds && maps.Equal(s.Peers, o.Peers)
}

// Restricts reports whether the statement excludes a site from an audience that an earlier one has admitted it to.
func (s Statement) Restricts(earlier Statement) bool {
	for peer, was := range earlier.Peers {
		if since, isPeer := s.Peers[peer]; !isPeer || since > was || s.Holds && !earlier.Holds {
			return true
		}
	}
	return false
}

// OnlyAdds reports whether the statement differs only by further peers from an earlier one that had some.
func (s Statement) OnlyAdds(earlier Statement) bool {
	return len(earlier.Peers) > 0 && s.Rules == earlier.Rules && s.Holds == earlier.Holds && !s.Restricts(earlier)
}
