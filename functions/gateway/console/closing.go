package console

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/auroramesh/auroramesh/internal/alert/assignment"
	"github.com/auroramesh/auroramesh/internal/alert/rulename"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// This file has what an analyst must know to close an alert, and what the console sends as seen.

// sawOf returns the value of the form field saw: the ID of an alert, its severity and its number of assets.
func sawOf(a federation.Alert) string {
	return strings.Join([]string{a.ID, string(a.Severity), strconv.Itoa(a.AssetsTotal)}, seenSeparator)
}

// Saw returns [sawOf] the alert.
func (r alertRow) Saw() string { return sawOf(r.Alert) }

// RuleName returns the name of the rule of the alert.
func (r alertRow) RuleName() string { return rulename.Of(r.Title) }

// readSaw returns the values of [sawOf] by the ID of their alert. It skips invalid ones.
func readSaw(values []string, acceptsAssets bool) map[string]federation.Seen {
	all := map[string]federation.Seen{}
	for _, value := range values {
		id, rest, _ := strings.Cut(value, seenSeparator)
		severity, number, _ := strings.Cut(rest, seenSeparator)
		if assets, err := strconv.Atoi(number); err == nil {
			all[id] = federation.Seen{
				Severity: federation.Severity(severity), AssetsTotal: &assets, AcceptsAssets: acceptsAssets,
			}
		}
	}
	return all
}

// worseAlert is an alert that was not closed, because the person has not seen how it is now.
type worseAlert struct {
	Text string `json:"text"`
	// Version and Saw are the values with which the script closes it after a question.
	Version string `json:"version"`
	Saw     string `json:"saw"`
}

// closureScopes knows where the closures of one reader count.
type closureScopes struct {
	reader  assignment.Person
	origins map[federation.SiteID]federation.Site
}

// markClosing sets where a closure of each row counts, and who else works on it.
func (k *Console) markClosing(r *http.Request, lists ...[]alertRow) {
	scopes := closureScopes{reader: k.person(readerName(r))}
	for _, rows := range lists {
		for i, row := range rows {
			if scopes.origins == nil && (row.Origin != nil || row.Fold != nil) {
				scopes.origins = k.sitesByID(r.Context())
			}
			rows[i].Where, rows[i].Workers = scopes.where(row), scopes.workers(row)
		}
	}
}

// sitesByID returns the known sites. It is empty if they are not available.
func (k *Console) sitesByID(ctx context.Context) map[federation.SiteID]federation.Site {
	sites, err := call(ctx, k, ask.Sites, ask.Page{Limit: ask.MaxLimit})
	if err != nil {
		k.OnInternalError(ctx, err)
	}
	all := map[federation.SiteID]federation.Site{}
	for _, s := range sites.Items {
		all[s.ID] = s
	}
	return all
}

// where returns the end of a sentence that says where a closure of the alerts of a row counts.
func (s closureScopes) where(row alertRow) string {
	owners := ownerList(row.Alert)
	if row.Fold != nil {
		if len(row.Fold.Origins) > 1 {
			return "here, and where this site covers"
		}
		owners = row.Fold.Owners
	}
	if row.Origin == nil {
		return "at all sites"
	}
	origin, name := s.origins[row.Origin.SiteID].Sharing, row.Origin.SiteName
	isChosen := slices.ContainsFunc(owners, func(o string) bool { return s.reader.IsNamed(o, row.Origin.SiteID) })
	switch {
	case !assignment.IsOpenAtOrigin(row.Alert):
		return "here"
	case origin == nil || origin.PeersMayClose == "":
		return "here, and at " + name + " if this site covers for it"
	case assignment.Closers(origin.PeersMayClose) == assignment.NoPeer:
	case isChosen || slices.Contains(assignment.Cover(origin.CoveredBy).Sites(), s.reader.Site):
		return "here and at " + name
	}
	return "here only"
}

// workers returns the other people who work on the alerts of a row, or else the origin if somebody there does.
func (s closureScopes) workers(row alertRow) (names []string) {
	if row.Fold != nil {
		return slices.DeleteFunc(slices.Clone(row.Fold.Owners), func(o string) bool {
			return s.reader.IsNamed(o, s.reader.Site)
		})
	}
	if row.Closed() || federation.WorkClosedAtOrigin.Matches(row.Alert) {
		return nil
	}
	for _, o := range row.Owners {
		if !s.reader.Is(o) && o.ClosedAtSite == "" {
			names = append(names, o.Person)
		}
	}
	if len(row.Owners) == 0 && row.Origin != nil && row.Origin.Status != federation.New {
		names = append(names, row.Origin.SiteName)
	}
	return names
}

// errWorse is the error for a form that closes a case whose alerts have become worse since the person opened it.
var errWorse = fault.New(fault.Conflict, "alerts of the case have become worse: look at them below, and %s",
	ask.HowToConfirm)

// checkNotWorse returns errWorse if an open alert is worse than what the person has seen of it.
func (k *Console) checkNotWorse(r *http.Request, seen map[string]federation.Seen) error {
	for ids := range slices.Chunk(slices.Collect(maps.Keys(seen)), ask.MaxLimit) {
		found, err := callValid(r.Context(), k, ask.PageWork, ask.WorkRequest{IDs: ids})
		if err != nil {
			return err
		}
		for _, a := range found.Items {
			if !a.IsClosed() && seen[a.ID].Worsening(a) != "" {
				return errWorse
			}
		}
	}
	return nil
}

// showWorse shows how the alerts have changed if the error is errWorse. The next submission then covers them.
func (f *caseForm) showWorse(err error, seen map[string]federation.Seen) {
	if !errors.Is(err, errWorse) {
		return
	}
	var lines []string
	for _, a := range f.alerts {
		if a.Local == nil || a.Local.IsClosed() {
			continue
		}
		if saw, ok := seen[a.Local.ID]; ok && saw.Worsening(*a.Local) != "" {
			lines = append(lines, a.Local.Title+": "+saw.Worsening(*a.Local))
		}
	}
	f.Notice, f.Saw = strings.Join(lines, "\n"), sawOfOpen(f.alerts)
}

// sawOfOpen returns [sawOf] each alert of a case that is open at this site.
func sawOfOpen(alerts []caseAlertRow) (all []string) {
	for _, a := range alerts {
		if a.Local != nil && !a.Local.IsClosed() {
			all = append(all, sawOf(*a.Local))
		}
	}
	return all
}

// Saw returns [sawOfOpen] the alerts that the page shows.
func (p casePage) Saw() []string { return sawOfOpen(p.Alerts) }
