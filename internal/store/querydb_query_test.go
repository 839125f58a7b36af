package store_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/alert/match"
	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/store/querydb"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestQueriesOnEveryDatabase(t *testing.T) {
	dbtest.Run(t, termsSelectAlerts, pagesAndTotalsCoverAllMatches, stoppedSearchSaysHowFarItCame, groupsCoverAllMatches,
		emptyResultsHaveHints, relatedAlertsHaveVerdictsAndCases)
}

// queue is a store whose alerts have titles that begin with a letter.
type queue struct {
	*store.Store
	t   *testing.T
	ids map[string]string // by letter
}

func newQueue(t *testing.T, f dbtest.Fixture) queue {
	t.Helper()
	q := queue{f.Migrated(t), t, map[string]string{}}
	iocs := func(values ...string) (in federation.IOCInput) {
		for _, v := range values {
			in.Add("", v)
		}
		return in
	}
	for n, a := range []federation.NewAlert{
		{Title: "a Pass the Hash", Severity: "critical", Source: "Wazuh", AffectedAssets: []string{"10.9.0.1"},
			MitreTechniques: []string{"T1550.002"}},
		{Title: "b Beacon", Severity: "low", Source: "suricata", Description: "sid 2001743, 100% to 192.0.2.54", TLP: "red",
			AffectedAssets: []string{"10.9.0.12"}, IOCs: iocs("cdn-1.example.org", `C:\Users\Public\evil.exe`)},
		{Title: "c Ärger", Severity: "high", Source: "suricata", AffectedAssets: []string{"ws-1.corp.example"},
			IOCs: iocs("https://long.example/a", "10.9.0.1")},
		{Title: "d Scan", Severity: "medium", Source: "edr", AffectedAssets: []string{"10.9.0.1"}},
	} {
		stored, _, err := q.RaiseAlert(t.Context(), a.Alert(dbtest.NewID(t), dbtest.Days(n-4)), nil)
		q.ids[a.Title[:1]] = dbtest.Must(stored, err)(t).ID
	}
	e := dbtest.Received(t, "1")
	e.Title, e.Origin.Source, e.Origin.Status = "e Login", "wazuh", federation.Resolved
	dbtest.Must(q.ReceiveAlerts(t.Context(), []federation.Alert{e}, nil))(t)
	q.ids["e"] = e.ID
	dbtest.Must(q.UpdateAlert(t.Context(), dbtest.Own.ID, q.ids["d"],
		federation.AlertPatch{Status: federation.FalsePositive, Reason: "our scanner"}, dbtest.After(time.Hour),
		func(_, _ federation.Alert) ([]outboxdb.Outgoing, error) { return nil, nil }))(t)
	first := q.write("a", federation.EntryOwner, federation.OwnerBody{Owner: "Ana"})
	q.write("a", federation.EntryOwner, federation.OwnerBody{Owner: "Bo", Replaces: []string{first}})
	first = q.write("b", federation.EntryOwner, federation.OwnerBody{Owner: "Ana"})
	q.write("b", federation.EntryOwner, federation.OwnerBody{Replaces: []string{first}})
	q.write("e", federation.EntryOwner, federation.OwnerBody{Owner: "Ana"})
	q.write("e", federation.EntryNote, federation.NoteBody{Text: `user <Eve> said "phish"`})
	result := func(letter, function, team string, levels ...federation.VerdictLevel) {
		r := federation.FunctionResult{Fields: federation.ResultFields{"team": team}}
		for _, l := range levels {
			r.Verdicts = append(r.Verdicts, federation.Verdict{Value: string(l), Level: l})
		}
		storetest.AddResult(t, q.Store, dbtest.Own.ID, function, q.ids[letter], r, dbtest.T0)
	}
	result("a", "owner", "Ärzte", federation.VerdictSafe)
	result("b", "owner", "finance", federation.VerdictSafe, federation.VerdictMalicious)
	result("b", "other", "finance")
	result("e", "owner", "*", federation.VerdictSuspicious)
	return q
}

func (q queue) write(letter string, kind federation.EntryKind, body any) (id string) {
	return dbtest.Must(q.AppendEntry(q.t.Context(), dbtest.Own.ID, q.ids[letter], dbtest.T0,
		func([]federation.Entry) (logdb.NewEntry, error) { return logdb.NewEntry{Kind: kind, Body: body}, nil }))(q.t).ID
}

func (q queue) selection(text string) querydb.Selection {
	return querydb.Selection{
		Query: dbtest.Must(query.Parse(text, dbtest.T0, "Ana"))(q.t), Own: dbtest.Own.ID, Time: time.Hour,
		Watched: []match.Question{match.Indicator("domain", "example.org"), match.Indicator("domain", "long.example")},
	}
}

// limit makes windows and lists of IDs as short as in a large queue.
func (q queue) limit(n int) {
	dbtest.DB(q.Store).SearchLimits.Titles, dbtest.DB(q.Store).SearchLimits.Rows = n, n-1
}

func letters(alerts []federation.Alert) (all string) {
	for _, a := range alerts {
		all += a.Title[:1]
	}
	return all
}

func termsSelectAlerts(t *testing.T, f dbtest.Fixture) {
	q := newQueue(t, f)
	for _, limit := range []int{1000, 1, 999, 2} {
		if q.limit(limit); limit == 999 {
			dbtest.Must(q.IndexWords(t.Context(), 10))(t)
		}
		for text, want := range map[string]string{
			"": "abcde", "severity:>=high": "ace", "-severity:low,medium": "ace", "status:open": "abce", "status:all": "abcde",
			"status:closed": "d", "-status:false_positive": "abce", "status:closed_at_origin": "e", "status:muted": "",
			"source:wazuh": "ae", "-source:wazuh": "bcd", "source:none": "", "tlp:red": "b", "is:retracted": "",
			"origin:local": "abcd", "origin:site-a": "abcd", "origin:site-b": "e", "-origin:peers": "abcd",
			"asset:10.9.0.1": "ad", "value:10.9.0.1": "acd", "ioc:10.9.0.0/16": "c", "-asset:10.9.0.0/16": "ce",
			"asset:ws-1": "c", "asset:=ws-1": "", "technique:t1550": "a", "ioc:example.org,long[.]example": "bc",
			"owner:me": "e", "owner:bo": "a", "owner:none": "bcd", "-owner:none": "ae", "owner:me,none": "bcde",
			"is:watched": "bc", "-is:watched": "ade", "is:watched severity:low": "b", "id:" + q.ids["c"]: "c", q.ids["c"]: "c",
			"id:" + q.ids["a"] + " value:10.9.0.1": "a", "id:" + q.ids["b"] + " value:10.9.0.1": "", "-value:10.9.0.1": "be",
			"received:>50h": "cde", "received:<50h": "ab", "seen:2026-02-26": "b", "updated:>1h": "de",
			`"pass the hash"`: "a", `"hash the"`: "", "hash the": "a", "äRGER": "c", "title:beacon,scan": "bd",
			`title:="d Scan"`: "d", "2001743": "b", "100%": "b", "1%3": "", "wazuh": "ae", "example.org": "b",
			"long.example": "c", "evil.exe": "b", "public": "b", "10.9.0.1": "acd", "10.9.0.": "abcd", "-beacon": "acde",
			`"<eve> said ""phish"""`: "e", "text": "", "hxxps://long[.]example": "c",
			"field.team:FINANCE": "b", "field.team:ärzte,finance": "ab", "field.team:fin": "", "field.team:*": "abe",
			`field.team:"*"`: "e", "-field.team:*": "cd", "-field.team:finance": "acde", "field.room:*": "",
			"field.team:* severity:low": "b", "field.team:* source:wazuh": "ae", "verdict:safe": "a",
			"verdict:>=suspicious": "be", "-verdict:malicious": "acde", "verdict:>malicious": "",
			"bea*": "b", "*.exe": "b", "ws-*": "c", "pass*hash": "a", "hash*pass": "", "är*er": "c", `"bea*"`: "", "*": "abcde",
			"10.9.0.*": "abcd", "0.9.0.*": "", "long[.]ex*": "c", "ph*sh": "e", "title:*eaco*": "b", "title:=*": "",
			"source:suri*": "bc", "source:uri*": "", "-source:*zuh": "bcd", "asset:ws-*": "c", "asset:s-*": "",
			"-asset:ws-*": "abde", "asset:*.12": "b", "ioc:*.example.org": "b", "ioc:*.exe": "b", "technique:t15*": "a",
			"field.team:fin*": "b", "wildcards:off bea*": "", "wildcards:off -source:*zuh": "abcde",
			"id:" + q.ids["c"][28:]: "c", q.ids["c"][28:]: "c", "status:=new": "abce",
			"192.0.2.54": "b", "192.0.2.5": "", "92.0.2.54": "", "wildcards:off 192.0.2.5": "b",
		} {
			page := dbtest.Must(q.QueryAlerts(t.Context(), q.selection(text), querydb.PageRequest{Sort: federation.OldestFirst}))(t)
			if got := letters(page.Items); got != want || page.Total != len(want) || page.More {
				t.Errorf("%s with windows of %d: got %q, %+v, want %q", text, limit, got, page.QueryTotal, want)
			}
			ids := dbtest.Must(q.MatchingIDs(t.Context(), q.selection(text), []string{q.ids["b"]}))(t)
			if len(ids) != strings.Count(want, "b") {
				t.Errorf("%s: the alert b matches %d times", text, len(ids))
			}
		}
	}
	dbtest.Equal(t, "columns", dbtest.Must(q.ResultColumns(t.Context()))(t),
		federation.ResultColumns{Fields: []string{"team"}, Verdicts: true})
	dbtest.Equal(t, "sources", dbtest.Must(q.AlertSources(t.Context()))(t), []string{"Wazuh", "edr", "suricata", "wazuh"})
}

func pagesAndTotalsCoverAllMatches(t *testing.T, f dbtest.Fixture) {
	q := newQueue(t, f)
	for order, want := range map[federation.AlertOrder]string{
		"newest": "edcba", "oldest": "abcde", "severity": "eacdb", "updated": "decba", "seen": "edcba",
		"seen_oldest": "abcde",
	} {
		for _, text := range []string{"status:all", "-nothing", "source:wazuh,suricata,edr"} {
			for _, limit := range []int{1, 2, 1000} {
				q.limit(limit)
				for _, uncounted := range []bool{false, true} {
					got := q.pages(text, querydb.PageRequest{Sort: order, Limit: 2, Uncounted: uncounted}, len(want))
					dbtest.Equal(t, fmt.Sprint(text, " by ", order, " with windows of ", limit), got, want)
				}
			}
		}
	}
}

// pages returns the letters on all pages of a query with n matches, and checks the totals.
func (q queue) pages(text string, r querydb.PageRequest, n int) (got string) {
	isIndexed := !strings.HasPrefix(text, "-") // a word is always counted to the end
	for more := true; more; more = !r.After.IsZero() {
		page := dbtest.Must(q.QueryAlerts(q.t.Context(), q.selection(text), r))(q.t)
		mayStop := isIndexed && got != "" && n-len(got) > dbtest.DB(q.Store).SearchLimits.Rows
		isLowerLimit := mayStop && page.More && page.Total <= n-len(got)
		if !r.Uncounted && !isLowerLimit && (page.Total != n-len(got) || page.More) {
			q.t.Errorf("%s by %s after %q: got %+v", text, r.Sort, got, page.QueryTotal)
		}
		got, r.After = got+letters(page.Items), page.Next
	}
	return got
}

func stoppedSearchSaysHowFarItCame(t *testing.T, f dbtest.Fixture) {
	q := newQueue(t, f)
	q.limit(2)
	of := q.selection("hash")
	of.Time = 0
	var got []string
	for r, more := (querydb.PageRequest{}), true; more; more = !r.After.IsZero() {
		page := dbtest.Must(q.QueryAlerts(t.Context(), of, r))(t)
		got, r.After = append(got, fmt.Sprint(letters(page.Items), page.More, page.SearchedTo)), page.Next
	}
	dbtest.Equal(t, "pages", got, []string{fmt.Sprint(true, dbtest.Days(-1)), fmt.Sprint(true, dbtest.Days(-3)), "afalse <nil>"})
}

func groupsCoverAllMatches(t *testing.T, f dbtest.Fixture) {
	q := newQueue(t, f)
	q.limit(2)
	for by, want := range map[query.Field]string{
		query.Source: "[{Wazuh 1 critical} {wazuh 1 critical}] 4", query.Origin: "[{site-a 4 critical} {site-b 1 critical}] 2",
		query.Asset: "[{10.9.0.1 2 critical} {ws-1.corp.example 1 high}] 3", query.Technique: "[{T1550.002 1 critical}] 1",
		query.Title:    "[{a Pass the Hash 1 critical} {e Login 1 critical}] 5",
		query.Severity: "[{critical 2 critical} {high 1 high}] 4",
	} {
		groups := dbtest.Must(q.GroupAlerts(t.Context(), q.selection(""), by, 2))(t)
		dbtest.Equal(t, "by "+string(by), fmt.Sprint(groups.Items, " ", groups.Groups), want)
		dbtest.Equal(t, "total by "+string(by), groups.Total, 5)
	}
}

func relatedAlertsHaveVerdictsAndCases(t *testing.T, f dbtest.Fixture) {
	q := newQueue(t, f)
	c := dbtest.Must(q.Alert(t.Context(), q.ids["c"]))(t)
	id := dbtest.OpenCase(t, q.Store, dbtest.OpenedAs("Lateral movement", federation.High), logdb.NewEntry{
		Kind: federation.EntryCaseAlert, Body: dbtest.Must(federation.NewCaseAlert(dbtest.Own.ID, c))(t),
	})
	r := dbtest.Must(q.RelatedAlerts(t.Context(), dbtest.Own.ID, q.ids["a"]))(t)
	dbtest.Equal(t, "values", r.Values, []federation.RelatedValue{{Kind: "asset", Value: "10.9.0.1", Alerts: 2, FalsePositive: 1}})
	dbtest.Equal(t, "cases", r.Cases, []federation.RelatedCase{{ID: id, Title: "Lateral movement"}})
	if !slices.EqualFunc(r.Alerts, []string{"c Ärger: ", "d Scan: our scanner"},
		func(a federation.RelatedAlert, want string) bool { return a.Title+": "+a.Reason == want }) {
		t.Errorf("got the alerts %+v", r.Alerts)
	}
}

func emptyResultsHaveHints(t *testing.T, f dbtest.Fixture) {
	q := newQueue(t, f)
	for text, want := range map[string]string{
		"ioc:10.9.0.12": "value:10.9.0.12", "owner:unassigned": "owner:none", "received:<30d": "received:>30d",
		"origin:londn": "not know origin:londn", "source:suricatta": "suricata,", "bea.*": "the dot", `"bea*"`: "In quotes",
		"source:=wazuh": "Other sites", "source:edr severity:info": "", "ioc:10.9.0.1": "", "origin:peers severity:info": "",
	} {
		got := strings.Join(dbtest.Must(q.QueryAlerts(t.Context(), q.selection(text), querydb.PageRequest{}))(t).Hints, "\n")
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}
