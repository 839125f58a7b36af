package ask

import (
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// FindValue searches the alerts of several sites for one value.
var FindValue = Endpoint[SearchQuery, SearchResult]{
	Function: "search", Name: "find",
	Doc: "search the alerts of this site and its peers for an IOC, a technique or an asset",
}

// PeerSearch returns the endpoint with which a site searches the alerts of a peer. The parameter asker is the site that
// asks.
func PeerSearch(asker federation.SiteID) Endpoint[PeerSearchQuery, federation.Found] {
	return Endpoint[PeerSearchQuery, federation.Found]{
		Function: "search", Name: "search", Doc: "search the alerts that this site has raised, for a peer",
		Subject: func(asked federation.SiteID) string { return subject.Reconcile(asked, asker, "search") },
		Asker:   subject.ReconcilePeer,
	}
}

// SearchQuery selects a value and the sites to search.
type SearchQuery struct {
	Value string               `json:"value"`
	Match federation.MatchMode `json:"match,omitempty"` // empty: wide
	// Since limits the search to alerts that were stored after this time. Zero: no limit.
	Since time.Time `json:"since,omitzero"`
	// Site is the only site to search, [AllSites], or empty for the site that is asked.
	Site string `json:"site,omitempty"`
	// Confirmed permits sending a value to other sites although it occurs here only in alerts that must not leave this
	// site.
	Confirmed bool `json:"confirmed,omitempty"`
	// Person is who searches. Other sites record it. Principal sets it too, and this site then records each search of
	// another site.
	Person    access.Person    `json:"person"`
	Principal access.Principal `json:"principal,omitzero"`
	// From is the address of the principal, for that record.
	From string `json:"from,omitempty"`
	// Skip lists peers that are not asked, separated by commas. Their items count the alerts that they have shared before.
	Skip string `json:"skip,omitempty"`
}

// AllSites is the value of [SearchQuery.Site] that selects all known sites.
const AllSites = "*"

// Validate returns an error for an empty or too long value and for an invalid site.
func (q SearchQuery) Validate() error {
	var wrong fault.Fields
	_, _, noAsset := federation.ReadValue(federation.Asset, q.Value) // only the site knows whether such an asset exists
	if _, err := federation.ParseSearchTerm(q.Value); err != nil && noAsset != nil {
		wrong = append(wrong, fault.Of(err).Fields...)
	}
	if q.Match != "" && q.Match != federation.MatchWide && q.Match != federation.MatchExact {
		wrong.Add("match", string(q.Match), "wide or exact")
	}
	if q.Site != "" && q.Site != AllSites && !federation.SiteID(q.Site).Valid() {
		wrong.Add("site", q.Site, "the ID of a site, or * for all sites")
	}
	for site := range strings.SplitSeq(q.Skip, ",") {
		if q.Skip != "" && !federation.SiteID(site).Valid() {
			wrong.Add("skip", q.Skip, "IDs of sites, separated by commas")
			break
		}
	}
	if !q.Since.IsZero() && !sound(q.Since) {
		wrong.Add("since", q.Since.String(), "a time from 1970 to 9999")
	}
	return wrong.Err("the search is not valid")
}

// SearchResult has one item per site, this one first.
type SearchResult struct {
	federation.SearchTerm
	Items []federation.Found `json:"items"`
	// Cases are the matching cases of this site, of any age. It is nil if this site was not searched.
	Cases *federation.FoundCases `json:"cases,omitempty"`
}

// PeerSearchQuery is a search that a person at another site started.
type PeerSearchQuery struct {
	Value  string               `json:"value"`
	Since  time.Time            `json:"since,omitzero"`
	Person access.Person        `json:"person"`
	Match  federation.MatchMode `json:"match,omitempty"` // empty: wide
	// Restricted asks the peer to keep the value out of its audit log.
	Restricted bool `json:"restricted,omitempty"`
}

// Validate returns an error for an empty or too long value.
func (q PeerSearchQuery) Validate() error {
	return SearchQuery{Value: q.Value, Match: q.Match, Since: q.Since}.Validate()
}
