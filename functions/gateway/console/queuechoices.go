package console

import (
	"cmp"
	"net/http"
	"strings"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// choice is an option of a filter, or a button.
type choice struct {
	Value, Name string
	Selected    bool
}

func stateChoices(r ask.WorkRequest) []choice {
	selected := cmp.Or(string(r.State), string(r.Status), statusAll)
	all := []choice{
		{Value: statusOpen, Name: "Open"}, {Value: string(federation.New), Name: "New"},
		{Value: string(federation.Triaged), Name: "Triaged"},
		{Value: string(federation.Investigating), Name: "Investigating"},
		{Value: string(federation.Escalated), Name: "Escalated"}, {Value: statusAway, Name: "Closed at origin"},
		{Value: statusMuted, Name: "Muted"},
		{Value: statusClosed, Name: "Closed"}, {Value: string(federation.Resolved), Name: "Resolved"},
		{Value: string(federation.FalsePositive), Name: "False positive"}, {Value: statusAll, Name: "All"},
	}
	for i := range all {
		all[i].Selected = all[i].Value == selected
		if all[i].Value == statusOpen && !r.Searches() || all[i].Value == statusAll && r.Searches() {
			all[i].Value = "" // the default is not in the URL
		}
	}
	return all
}

func ownerChoices(selected string) []choice {
	all := []choice{
		{"", "Any", false}, {ownerMe, "Me", selected == ownerMe}, {ownerNobody, "Unassigned", selected == ownerNobody},
	}
	if selected != "" && selected != ownerMe && selected != ownerNobody {
		all = append(all, choice{selected, selected, true})
	}
	return all
}

// orderChoices returns the options for the order. The result of a search cannot be sorted by severity.
func orderChoices(selected string, searches bool) []choice {
	if searches {
		return []choice{{"", "Newest", false}, {sortRule, "Rule", selected == sortRule}}
	}
	return []choice{
		{"", "Severity", false}, {sortNewest, "Newest", selected == sortNewest}, {sortRule, "Rule", selected == sortRule},
	}
}

func timeChoices(selected string) []choice {
	all := []choice{{"", "Any time", false}}
	for _, f := range timeFilters {
		all = append(all, choice{f.value, f.name, f.value == selected})
	}
	return all
}

// origins returns the options of the filter by origin. If the list of sites is not available, the options contain at
// least the selected site.
func (k *Console) origins(r *http.Request, selected string) []choice {
	all := []choice{
		{"", "All", false},
		{ask.OriginLocal, "This site", selected == ask.OriginLocal},
		{ask.OriginPeers, "Any peer", selected == ask.OriginPeers},
	}
	sites, err := call(r.Context(), k, ask.Sites, ask.Page{Limit: ask.MaxLimit})
	if err != nil {
		k.OnInternalError(r.Context(), err)
	}
	found := false
	for _, s := range sites.Items {
		if s.Local {
			continue
		}
		value := ask.OriginSitePrefix + string(s.ID)
		found = found || value == selected
		all = append(all, choice{value, s.Name, value == selected})
	}
	if site, ok := strings.CutPrefix(selected, ask.OriginSitePrefix); ok && !found {
		all = append(all, choice{selected, site, true})
	}
	return all
}
