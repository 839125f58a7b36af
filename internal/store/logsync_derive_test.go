package store_test

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/sharing/policyfile"
	"github.com/auroramesh/auroramesh/internal/sitelog/logrules"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/logsync"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestDeriveAgainOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		outdatedDataIsDerivedAgainWithoutEvents,
		deletedAndForgottenIndicatorsDoNotReturn,
		outdatedPolicyIsReadAgain,
	)
}

// rulesDigests has the digest of the derived data for each number of the rules. Never change a released line.
var rulesDigests = map[int]string{
	2: "d94d941d5c1180a0",
	3: "d6cafc24d47f34ec",
	4: "9791822372e1cba7",
	5: "64e3b6f3188ff43d",
	6: "47cc23ab317bf49c",
	7: "ef87bcc25fc0f037",
	8: "223f8e4bb20d11bb",
}

func TestChangedRulesHaveNewNumber(t *testing.T) {
	t.Parallel()
	s := dbtest.Fixture{DSN: "sqlite:" + filepath.Join(t.TempDir(), "site.db")}.Migrated(t)
	entries := sampleLog(t, 60)
	storeLog(t, s, entries)
	lines := slices.Concat(entryVocabulary(t), derivedRows(t, s))
	byCase := map[string][]federation.Entry{}
	for _, e := range entries {
		byCase[e.About] = append(byCase[e.About], e)
	}
	for _, about := range byCase {
		for rules := 1; rules <= logrules.Current; rules++ {
			if c, ok := logrules.MergeCase(rules, about); ok {
				lines = append(lines, fmt.Sprint(rules, string(dbtest.Must(json.Marshal(c))(t))))
			}
		}
	}
	lines = append(lines, string(dbtest.Must(json.Marshal(dbtest.Must(policyfile.ReadRules([]byte(samplePolicy)))(t)))(t)))
	slices.Sort(lines)
	sum := sha256.Sum256([]byte(strings.Join(lines, "\n")))
	if got := hex.EncodeToString(sum[:8]); got != rulesDigests[logrules.Current] {
		t.Errorf("entries have other kinds or fields, or give other data, than by the rules %d: raise logrules.Current, "+
			"and add its digest to rulesDigests. The digest with the present number is %s", logrules.Current, got)
	}
}

// entryVocabulary returns the kinds of entries, and the JSON names in their bodies and in a case. So a new kind or
// field changes the digest although [sampleLog] does not use it.
func entryVocabulary(t *testing.T) (names []string) {
	t.Helper()
	for _, path := range dbtest.Must(filepath.Glob("../../shared/federation/*.go"))(t) {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		ast.Inspect(dbtest.Must(parser.ParseFile(token.NewFileSet(), path, nil, 0))(t), func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.ValueSpec:
				if name, ok := n.Type.(*ast.Ident); ok && name.Name == "EntryKind" && len(n.Values) == 1 {
					if kind, ok := n.Values[0].(*ast.BasicLit); ok {
						names = append(names, kind.Value)
					}
				}
			case *ast.TypeSpec:
				fields, ok := n.Type.(*ast.StructType)
				if !ok || !strings.HasSuffix(n.Name.Name, "Body") && n.Name.Name != "Case" {
					break
				}
				for _, f := range fields.Fields.List {
					if f.Tag != nil {
						names = append(names, f.Tag.Value)
					}
				}
			}
			return true
		})
	}
	return names
}

// sampleLog returns entries of peers: some about indicators, and random ones about the given number of cases. The
// result is always the same.
func sampleLog(t *testing.T, cases int) (all []federation.Entry) {
	t.Helper()
	random := rand.NewPCG(1, 2)
	pick := func(from ...string) string { return from[random.Uint64()%uint64(len(from))] }
	site := func() federation.SiteID { return federation.SiteID(pick("site-b", "site-c", "site-d")) }
	nextID := func() string { return fmt.Sprintf("0195512a-f400-7000-8000-%012d", len(all)) }
	add := func(by federation.SiteID, kind federation.EntryKind, about string, body any) {
		all = append(all, federation.Entry{
			ID: nextID(), Site: by, Kind: kind, About: about, Order: int64(len(all) + 1), Person: "ana",
			At: dbtest.After(time.Duration(len(all)) * time.Second), TLP: federation.TLPAmber,
			Body: dbtest.Must(federation.Marshal(body))(t),
		})
	}
	for range cases {
		about, offers, terms := federation.AboutCase(nextID()), []string{nextID()}, []string{""}
		add("site-b", federation.EntryOpened, about, federation.OpenedBody{Title: "Beacon", Severity: federation.Low})
		add("site-b", federation.EntryInvited, about, federation.InvitedBody{Site: "site-c"})
		for range 25 {
			by, term := site(), pick(terms...)
			alert := federation.CaseAlertBody{Origin: site(), ID: "1", OmittedIOCs: len(all)}
			switch kind := federation.EntryKind(pick("changed", "changed", "changed", "alert", "alert", "alert_removed",
				"task", "invited", "offered", "offered", "withdrawn", "accepted", "accepted", "rejected", "ended", "taken_over",
				"evidence", "erasure")); kind {
			case federation.EntryChanged:
				add(by, kind, about, map[string]any{
					"term": term, pick("title", "summary", "assignee"): pick("Ana", "Lea"), "closed": pick("", "x") == "",
					"severity": pick("low", "high"), "verdict": pick("", "benign"),
				})
			case federation.EntryCaseAlert, federation.EntryAlertRemoved:
				add(by, kind, about, alert)
			case federation.EntryTask:
				add(by, kind, about, federation.TaskBody{Task: pick(offers...), Text: pick("a", "b"), Done: term == ""})
			case federation.EntryInvited:
				add(by, kind, about, federation.InvitedBody{Site: site()})
			case federation.EntryOffered:
				offers, terms = append(offers, nextID()), append(terms, nextID())
				add(by, kind, about, federation.OfferBody{To: site(), Term: term})
			case federation.EntryTakenOver:
				terms = append(terms, nextID())
				add(by, kind, about, federation.TakeOverBody{From: site(), Term: term})
			case federation.EntryEvidence:
				add(by, kind, about, federation.EvidenceBody{Name: "a", SHA256: strings.Repeat(pick("a", "b"), 64)})
			case federation.EntryErasure:
				add(by, kind, about, federation.ErasureBody{Target: federation.EraseEntry})
			default:
				add(by, kind, about, federation.AnswerBody{Offer: pick(offers...), Reason: pick("", "busy")})
			}
		}
	}
	for range 30 {
		by, kind := site(), federation.EntryKind(pick("indicator", "indicator", "indicator_withdrawn"))
		add(by, kind, federation.AboutIndicators(by), federation.IndicatorBody{
			Reason: pick("a", "b"), List: pick("", "feed"), Groups: []federation.IndicatorGroup{
				{Type: "domain", Until: dbtest.Days(len(all)), Values: []string{pick("a.example", "b.example", "*.C.example")}},
			},
		})
		add(site(), federation.EntrySighting, federation.AboutIndicators(dbtest.Own.ID), federation.SightingBody{
			Items: []federation.SightingItem{{
				Type: "domain", Value: "own.example",
				Sighting: federation.Sighting{State: federation.SearchComplete, Alerts: len(all) % 100},
			}},
		})
	}
	return all
}

// storeLog adds the indicator to which the sightings of [sampleLog] belong, and stores entries of peers.
func storeLog(t *testing.T, s *store.Store, entries []federation.Entry) {
	t.Helper()
	dbtest.AddIndicators(t, s, dbtest.T0, federation.Indicator{Type: "domain", Value: "own.example", Until: dbtest.Days(9)})
	dbtest.Must(s.StoreEntries(t.Context(), dbtest.Own.ID, "site-b", 0, logsync.EntriesPage{Entries: entries, Upto: 1},
		dbtest.T0, func(federation.Entry, int64) error { return nil }))(t)
}

// derivedRows returns the sorted rows of the tables that are derived from entries.
func derivedRows(t *testing.T, s *store.Store) (lines []string) {
	t.Helper()
	for _, query := range []string{
		"id, state, title, severity, closed, owner, offered_to, sites, updated_at, changed_at FROM cases",
		"about, case_id FROM case_alerts",
		"id, stix_id, site, type, value, head, reason, list, tlp, person, until, withdrawn, created_at FROM indicators",
		"indicator_id, site, ord, found FROM sightings",
		"id, about, at, due_at FROM erasures",
		"entry_id, sha256 FROM entry_files",
		"id FROM site_log WHERE position > 0 AND about IN (SELECT 'case/' || id FROM cases WHERE NOT closed)",
	} {
		var rows []map[string]any
		if err := dbtest.DB(s).Reader.NewRaw("SELECT "+query).Scan(t.Context(), &rows); err != nil || len(rows) == 0 {
			t.Fatalf("%s: %d rows, %v", query, len(rows), err)
		}
		for _, r := range rows {
			lines = append(lines, fmt.Sprint(r))
		}
	}
	slices.Sort(lines)
	return lines
}

// asOlderVersion runs statements that leave the tables as an older version would.
func asOlderVersion(t *testing.T, s *store.Store, statements ...string) {
	t.Helper()
	for _, statement := range statements {
		dbtest.Must(dbtest.DB(s).Writer.ExecContext(t.Context(), statement))(t)
	}
}

// deriveAll calls DeriveAgain until nothing is left, and returns the number of entries.
func deriveAll(t *testing.T, s *store.Store) (total int) {
	t.Helper()
	for {
		n := dbtest.Must(s.DeriveAgain(t.Context(), dbtest.Own.ID, dbtest.After(time.Hour)))(t)
		if total += n; n == 0 {
			return total
		}
	}
}

func outdatedDataIsDerivedAgainWithoutEvents(t *testing.T, f dbtest.Fixture) {
	s, entries := f.Migrated(t), sampleLog(t, 10)
	storeLog(t, s, entries)
	dbtest.OpenCase(t, s, dbtest.OpenedAs("Own", federation.Low))
	want := derivedRows(t, s)
	dbtest.ClearOutbox(t, s)
	dbtest.Equal(t, "entries of this version that are derived again", deriveAll(t, s), 0)

	for range 2 { // the older version keeps writing after the first time
		asOlderVersion(t, s,
			"UPDATE site_log SET derived_by = 0, position = 0 WHERE site <> '"+string(dbtest.Own.ID)+"'",
			"UPDATE cases SET state = '{}', owner = 'site-x', offered_to = '', closed = false WHERE title <> 'own'",
			"UPDATE case_alerts SET about = replace(about, 'removed/', '') WHERE case_id NOT IN "+
				"(SELECT case_id FROM case_alerts WHERE about NOT LIKE 'removed/%')",
			"UPDATE indicators SET reason = 'wrong', withdrawn = false WHERE value <> 'own.example'",
			"UPDATE sightings SET found = '{}'", "DELETE FROM erasures", "DELETE FROM entry_files",
		)
		dbtest.Equal(t, "entries that are derived again", deriveAll(t, s), len(entries))
		dbtest.Equal(t, "derived rows", derivedRows(t, s), want)
		dbtest.Equal(t, "number of events", len(dbtest.Messages(t, s)), 0)
	}
}

func deletedAndForgottenIndicatorsDoNotReturn(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	storeLog(t, s, sampleLog(t, 3))
	asOlderVersion(t, s, "UPDATE site_log SET derived_by = 0", "DELETE FROM indicators WHERE site = 'site-b'",
		"UPDATE indicators SET withdrawn = true, entry_id = '' WHERE site = 'site-c'")
	read := func() any {
		return dbtest.Must(s.Indicators(t.Context(), federation.IndicatorQuery{State: federation.IndicatorsAll}, dbtest.T0))(t)
	}
	want := read()
	deriveAll(t, s)
	dbtest.Equal(t, "indicators with their times of arrival", read(), want)
}

const samplePolicy = `name: " baseline "
gate: {min_severity: critical}
severity:
  - {ioc: "Evil[.]example", set: low}
  - {ioc: "*.wild.example", set: info}
mute:
  - {ioc: "203.0.113.7:443", reason: scanner, until: 2099-01-01T00:00:00Z}
  - {ioc: "evil.example/path", source: " EDR ", reason: test, until: 2099-01-01T00:00:00Z}
`

func outdatedPolicyIsReadAgain(t *testing.T, f dbtest.Fixture) {
	s, ctx := f.Migrated(t), t.Context()
	s.FollowPolicy(dbtest.Own.ID, false)
	applyAsOlderVersion := func(text, statement string) {
		hash := sha256.Sum256([]byte(text))
		file := federation.PolicyFile{
			Path: federation.PolicyRulesFile, SHA256: hex.EncodeToString(hash[:]), Size: int64(len(text)),
		}
		if err := dbtest.Upload(t, s, dbtest.NewID(t), []byte(text), file.SHA256, dbtest.T0); err != nil {
			t.Fatal(err)
		}
		e := dbtest.Must(s.PublishPolicy(ctx, dbtest.Own.ID, "baseline", []federation.PolicyFile{file}, dbtest.T0))(t)
		before := federation.Policy{Name: "as read before", Mute: []federation.NewMuteRule{{Networks: true, Until: dbtest.T0}}}
		if err := s.ApplyPolicy(ctx, e, before.Canonical(), dbtest.T0); err != nil {
			t.Fatal(err)
		}
		asOlderVersion(t, s, statement)
	}
	gate := func() federation.Severity { // from the cache of the rules
		return dbtest.Must(s.Gates(ctx, dbtest.Own.ID, federation.Outbound, federation.Gate{MinSeverity: federation.Low}))(t).
			For("site-b").MinSeverity
	}
	for n, statement := range []string{"UPDATE policy SET derived_by = 0", "UPDATE policy SET derived_from = 'earlier'"} {
		applyAsOlderVersion(samplePolicy+strings.Repeat("\n", n), statement)
		dbtest.Equal(t, "gate before", gate(), federation.Low)
		deriveAll(t, s)
		dbtest.Equal(t, "gate", gate(), federation.Critical)
		dbtest.Equal(t, "number of mute rules", len(dbtest.Must(s.MuteRules(ctx))(t)), 2)
		mutes := dbtest.Must(s.Policy(ctx))(t).Rules.Mute
		dbtest.Equal(t, "rules that match networks", []bool{mutes[0].Networks, mutes[1].Networks}, []bool{true, false})
	}
	applyAsOlderVersion("unknown: field", "UPDATE policy SET derived_by = 0")
	deriveAll(t, s)
	dbtest.Equal(t, "policy with a rejected file", dbtest.Must(s.Policy(ctx))(t).Rules.Name, "as read before")
}
