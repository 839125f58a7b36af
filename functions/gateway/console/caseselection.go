package console

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/internal/admin"
	"github.com/auroramesh/auroramesh/internal/alert/rulename"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	// maxSelected is the number of alerts that the console adds to a case at once.
	maxSelected = 500
	// maxExamined is the number of the alerts of a folded row among which it chooses them.
	maxExamined = 4 * maxSelected
)

// selectedAlerts returns the alerts that a form of the queue has selected for a case: by their IDs, and by the queries
// of folded rows. If they are too many, it prefers those that are in no case yet.
func (k *Console) selectedAlerts(r *http.Request, values url.Values) (rows []alertRow, err error) {
	var all []federation.Alert
	for ids := range slices.Chunk(selectedIDs(values), ask.MaxLimit) {
		found, err := callValid(r.Context(), k, ask.PageWork, ask.WorkRequest{IDs: ids})
		if err != nil {
			return nil, err
		}
		if len(found.Items) < len(slices.Compact(slices.Sorted(slices.Values(ids)))) {
			return nil, fault.New(fault.NotFound, "a selected alert is not stored at this site any more")
		}
		all = append(all, found.Items...)
	}
	for _, text := range values["fold"] {
		request := ask.QueryRequest{Query: text, Me: readerName(r), Limit: ask.MaxLimit, Brief: true, Uncounted: true}
		for isFirst := true; isFirst || (!request.After.IsZero() && len(all) < maxExamined); isFirst = false {
			page, err := callValid(r.Context(), k, ask.QueryAlerts, request)
			if err != nil {
				return nil, err
			}
			all, request.After = append(all, page.Items...), page.Next
		}
	}
	isListed := map[string]bool{}
	for _, a := range all {
		if !isListed[a.ID] {
			rows, isListed[a.ID] = append(rows, newAlertRow(a, true)), true
		}
	}
	if len(rows) <= maxSelected {
		return rows, nil
	}
	err = k.markCases(r.Context(), rows)
	inCase := slices.DeleteFunc(slices.Clone(rows), func(row alertRow) bool { return row.Case == nil })
	rows = slices.DeleteFunc(rows, func(row alertRow) bool { return row.Case != nil })
	return append(rows, inCase...)[:maxSelected], err
}

// caseTitle returns the title of the worst of the alerts, or the name of its rule if others have this rule too.
func caseTitle(worst alertRow, rows []alertRow) string {
	name := rulename.Of(worst.Title)
	if slices.ContainsFunc(rows, func(r alertRow) bool { return r.Title != worst.Title && r.RuleName() == name }) {
		return name
	}
	return worst.Title
}

// addSelected adds the alerts that a form has selected to a case.
func (k *Console) addSelected(r *http.Request, caseID string) error {
	rows, err := k.selectedAlerts(r, r.PostForm)
	if err != nil {
		return err
	}
	if len(rows) == 0 {
		return fault.New(fault.Invalid, "no alerts selected")
	}
	if err := k.addAlerts(r.Context(), caseID, idsOfRows(rows).IDs); err != nil {
		return err
	}
	return k.takeAlertsOfPeers(r, rows)
}

func (k *Console) addAlerts(ctx context.Context, caseID string, ids []string) error {
	for some := range slices.Chunk(ids, ask.MaxCaseAlerts) {
		if err := k.appendCase(ctx, caseID, ask.CaseInput{Kind: federation.EntryCaseAlert, Alerts: some}); err != nil {
			return err
		}
	}
	return nil
}

// takeAlertsOfPeers assigns those alerts of peers to the reader on which nobody works. The other sites need not know
// the case, and would keep paging for them.
func (k *Console) takeAlertsOfPeers(r *http.Request, rows []alertRow) error {
	me := strings.TrimSpace(readerName(r))
	rows = slices.DeleteFunc(slices.Clone(rows), func(row alertRow) bool { return me == "" || !row.IsPagedElsewhere() })
	for some := range slices.Chunk(rows, ask.MaxUpdates) {
		assignments := admin.Assignments{AlertIDs: idsOfRows(some).IDs, Owner: me}
		if _, err := call(r.Context(), k, admin.AssignAll, assignments); err != nil {
			return err
		}
	}
	return nil
}

// IsPagedElsewhere reports whether the alert is new here and at its origin, which is a peer, and has no owner.
func (r alertRow) IsPagedElsewhere() bool {
	isNew := r.Origin != nil && r.Origin.Status == federation.New && r.Status == federation.New
	return isNew && r.Retraction == nil && len(r.Owners) == 0
}
