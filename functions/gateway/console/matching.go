package console

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/functions/internal/queueview"
	"github.com/auroramesh/auroramesh/internal/alert/alertrule"
	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// matchingTime is the time after which a request begins no further batch of changes.
const matchingTime = time.Second

// matchingPage is the form that changes the status of all alerts that match a query, or the progress of this change.
type matchingPage struct {
	Query, Back, SeenAt string
	Total               string
	Severities          []federation.AlertGroup
	Statuses            []choice
	Status, Reason      string
	Invalid             string
	// Watched is the number of matches with an indicator, and Unwatched is the query for the others.
	Watched   federation.QueryTotal
	Unwatched string

	// Rules has the first rules of the matches, Owners the people who work on these, and Taken is the number of all
	// matches on which somebody works.
	Rules        []alertrule.Fold
	HasMoreRules bool
	Owners       []string
	Taken        string

	// Note says why some alerts were not assigned, or warns about their owner.
	Note string

	IsStarted       bool
	Changed, Failed int
	Done, Of        int    // for the progress bar; Of is 0 if it is unknown
	After           string // the position at which the change continues; empty at its end
}

// showMatching shows how many alerts match, and asks for their new status.
func (k *Console) showMatching(w http.ResponseWriter, r *http.Request) {
	k.showMatchingForm(w, r, http.StatusOK, matchingPage{Query: r.URL.Query().Get("query")})
}

func (k *Console) showMatchingForm(w http.ResponseWriter, r *http.Request, status int, p matchingPage) {
	const title = "Change all matching alerts"
	p.Back = queueRequest{}.href(p.Query)
	if !p.IsStarted {
		p.SeenAt = k.Now().UTC().Format(time.RFC3339Nano)
		groups, err := call(r.Context(), k, ask.GroupAlerts,
			ask.GroupRequest{Query: p.Query, Me: readerName(r), By: "severity"})
		if err != nil {
			k.showError(w, r, "matching", title, err)
			return
		}
		if p.Total, p.Severities = plural(groups.Total, "alert"), groups.Items; groups.More {
			p.Total = "At least " + p.Total
		} else {
			p.Of = groups.Total
		}
		k.countWatched(r, &p)
		k.addRules(r, &p)
		p.Statuses = append(statusChoices(federation.AlertStatus(p.Status)),
			choice{statusDuplicate, "Duplicate", p.Status == statusDuplicate})
	}
	k.showStatic(w, r, status, "matching", title, p)
}

// countWatched counts the matches with an indicator, which are easy to miss among those of a storm. If this fails, the
// number is a lower limit, so that the form still works.
func (k *Console) countWatched(r *http.Request, p *matchingPage) {
	watched := query.Is(query.State, query.Watched)
	groups, err := call(r.Context(), k, ask.GroupAlerts,
		ask.GroupRequest{Query: watched + " " + p.Query, Me: readerName(r), By: "severity"})
	if err != nil {
		k.Log.WarnContext(r.Context(), "failed to count the alerts with an indicator", "error", err)
	}
	if p.Watched = groups.QueryTotal; err != nil || groups.CheckExact() != nil {
		p.Watched.More = true
	} else if groups.Total > 0 && groups.Total != p.Of {
		p.Unwatched = "-" + watched + " " + p.Query
	}
}

// addRules names the rules of the matches, and the work on them. If they are not available, the form still works.
func (k *Console) addRules(r *http.Request, p *matchingPage) {
	p.Taken = k.countMatches(r, query.Is(query.State, query.Taken)+" "+p.Query)
	request := ask.QueryRequest{Query: p.Query, Me: readerName(r), Limit: alertrule.MaxRarest, Brief: true}
	groups, err := call(r.Context(), k, queueview.Grouped, queueview.GroupRequest{QueryRequest: request, By: query.Rule})
	if err != nil {
		k.Log.WarnContext(r.Context(), "failed to list the rules of matching alerts", "error", err)
	}
	p.Rules, p.HasMoreRules = groups.Rows, err != nil || !groups.Next.IsZero()
	for _, rule := range groups.Rows {
		p.Owners = append(p.Owners, rule.Owners...)
	}
	p.Owners = slices.Compact(slices.Sorted(slices.Values(p.Owners)))
}

// changeMatching changes matching alerts for a limited time. The page that it shows continues the change.
func (k *Console) changeMatching(w http.ResponseWriter, r *http.Request) {
	p := matchingPage{
		Query: r.PostFormValue("query"), SeenAt: r.PostFormValue("seen_at"), Status: r.PostFormValue("status"),
		Reason: strings.TrimSpace(r.PostFormValue("reason")), After: r.PostFormValue("after"),
	}
	p.Changed, _ = strconv.Atoi(r.PostFormValue("changed")) // missing in the first request
	p.Failed, _ = strconv.Atoi(r.PostFormValue("failed"))
	p.Done, _ = strconv.Atoi(r.PostFormValue("done"))
	p.Of, _ = strconv.Atoi(r.PostFormValue("of"))
	if r.PostFormValue("kind") == string(federation.EntryOwner) {
		k.assignMatching(w, r, p)
		return
	}
	u := ask.MatchingUpdate{Query: p.Query, Status: federation.AlertStatus(p.Status), Reason: p.Reason, After: p.After}
	if p.Status == statusDuplicate {
		u.Status, u.Duplicate = federation.Resolved, true
	}
	u.Seen = &federation.Seen{Severity: federation.Critical} // the page has shown the severities at the time SeenAt
	seenAt, err := time.Parse(time.RFC3339Nano, p.SeenAt)
	switch u.SeenAt = &seenAt; {
	case err != nil:
		p.Invalid = "The form is incomplete. Check the numbers, and send it again."
	case u.Status == federation.FalsePositive && u.Reason == "":
		p.Invalid = "Give a reason for a false positive."
	case u.Validate() != nil:
		p.Invalid = invalidText(u.Validate())
	}
	if p.Invalid != "" {
		k.showMatchingForm(w, r, fault.Invalid.HTTPStatus(), p)
		return
	}
	for end := time.Now().Add(matchingTime); !p.IsStarted || p.After != "" && time.Now().Before(end); u.After = p.After {
		done, err := call(r.Context(), k, ask.UpdateMatching, u)
		if p.IsStarted = true; err != nil {
			p.Invalid = "The change has stopped: " + k.errorText(r, err)
			break
		}
		p.Changed, p.Failed, p.After = p.Changed+done.Changed, p.Failed+len(done.Failed), done.Next
		p.Done += done.Changed + done.Unchanged + len(done.Failed)
	}
	k.showMatchingForm(w, r, http.StatusOK, p)
}
