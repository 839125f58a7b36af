package main

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/intake"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/postgrestest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// raised returns an alert as its origin stores it. got returns the same alert as a peer stores it.
func raised(id, severity, tlp string) row {
	return row{ID: id, Severity: severity, TLP: tlp, Source: "test", Title: "alert " + id, DedupHash: "hash of " + id}
}

func got(r row, from, id string) row {
	r.OriginSite, r.OriginID, r.Source, r.ID, r.DedupHash = from, r.ID, "federation:"+from, id, "replay of "+r.ID
	return r
}

var (
	high   = raised("1", "high", "amber")
	worst  = raised("2", "critical", "clear")
	medium = raised("3", "medium", "clear")
	red    = raised("4", "critical", "red")
)

func TestCompareFindsEachProblemOfEntries(t *testing.T) {
	own := entry{ID: "own", Site: "a", About: "alert/a/1", TLP: "amber"}          // about a shared alert
	only := entry{ID: "only", Site: "a", About: "alert/a/1", TLP: "amber+strict"} // must stay at its site
	low := entry{ID: "low", Site: "a", About: "alert/a/3", TLP: "clear"}          // about an alert that is not shared
	theirs := entry{ID: "theirs", Site: "b", About: "alert/a/1", TLP: "amber"}
	for name, c := range map[string]struct {
		a, b  []entry
		noted []string
		wrong logged
	}{
		"nothing":              {a: []entry{own, only, low, theirs}, b: []entry{own, theirs}, noted: []string{"own", "low"}},
		"a peer lacks one":     {a: []entry{own}, wrong: logged{Lost: []string{"b:own"}}},
		"the origin lacks one": {b: []entry{theirs}, wrong: logged{Lost: []string{"a:theirs"}}},
		"no site has one":      {noted: []string{"own"}, wrong: logged{Forgotten: []string{"a:own"}}},
		"one left its site":    {a: []entry{only}, b: []entry{only}, wrong: logged{Forbidden: []string{"b:only"}}},
	} {
		t.Run(name, func(t *testing.T) {
			l := compareEntries(gate{[]string{"critical", "high"}, []string{"clear", "green", "amber"}},
				[]queue{{Site: "a", Rows: []row{high, medium}, Entries: c.a, Noted: c.noted}, {Site: "b", Entries: c.b}})
			if !slices.Equal(l.Lost, c.wrong.Lost) || !slices.Equal(l.Forgotten, c.wrong.Forgotten) || !slices.Equal(l.Forbidden, c.wrong.Forbidden) {
				t.Errorf("got %+v, want %+v", l, c.wrong)
			}
		})
	}
}

func TestCompareFindsEachProblemOfCases(t *testing.T) {
	opened := entry{ID: "1", Site: "a", About: "case/1", Kind: "opened"}
	invited := entry{ID: "2", Site: "a", About: "case/1", Kind: "invited", Body: `{"site_id":"b"}`}
	offered := entry{ID: "3", Site: "a", About: "case/1", Kind: "offered", Body: `{"to":"b"}`}
	note := entry{ID: "4", Site: "b", About: "case/1", Kind: "note"}
	ofA, ofB := state{"1", "a", false}, state{"1", "b", false}
	for name, c := range map[string]struct {
		a, b   []entry
		sa, sb state
		wrong  worked
	}{
		"nothing":                   {a: []entry{opened, invited, note}, b: []entry{note, opened, invited}, sa: ofB, sb: ofB},
		"nothing, not shared":       {a: []entry{opened}, sa: ofA},
		"one lacks an entry":        {a: []entry{opened, offered}, b: []entry{opened, offered, note}, sa: ofA, sb: ofA, wrong: worked{Different: []string{"b:1"}}},
		"different owners":          {a: []entry{opened, offered}, b: []entry{opened, offered}, sa: ofA, sb: ofB, wrong: worked{Disputed: []string{"b:1"}}},
		"closed at one site":        {a: []entry{opened, offered}, b: []entry{opened, offered}, sa: ofA, sb: state{"1", "a", true}, wrong: worked{Disputed: []string{"b:1"}}},
		"entry at another site":     {a: []entry{opened}, b: []entry{opened}, sa: ofA, wrong: worked{Forbidden: []string{"b:1"}}},
		"no site has merged a case": {a: []entry{opened}, wrong: worked{Disputed: []string{"a:1"}}},
	} {
		t.Run(name, func(t *testing.T) {
			w := compareCases([]queue{{Site: "a", Entries: c.a, Cases: []state{c.sa}}, {Site: "b", Entries: c.b, Cases: []state{c.sb}}})
			if !slices.Equal(w.Different, c.wrong.Different) || !slices.Equal(w.Disputed, c.wrong.Disputed) || !slices.Equal(w.Forbidden, c.wrong.Forbidden) {
				t.Errorf("got %+v, want %+v", w, c.wrong)
			}
		})
	}
}

func TestLostInvitationPermitsOnlyItsCaseAtItsSite(t *testing.T) {
	opened := []entry{
		{ID: "1", Site: "a", About: "case/1", Kind: "opened"}, {ID: "2", Site: "a", About: "case/2", Kind: "opened"},
	}
	w := compareCases([]queue{
		{Site: "a", Entries: opened}, {Site: "b", Entries: opened, Invited: []string{"1"}}, {Site: "c", Entries: opened[:1]},
	})
	if want := []string{"c:1", "b:2"}; !slices.Equal(w.Forbidden, want) {
		t.Errorf("the forbidden cases are %v, want %v", w.Forbidden, want)
	}
}

func TestCompareFindsEachKindOfProblem(t *testing.T) {
	kept := []row{high, worst, medium, red}
	arrived := []row{got(high, "a", "11"), got(worst, "a", "12")}
	changed := got(worst, "a", "12")
	changed.Severity = "high"
	other := got(worst, "a", "12")
	other.Source = "test"
	twice := raised("5", "low", "clear")
	twice.DedupHash = high.DedupHash
	for name, c := range map[string]struct {
		a, b     []row
		answered []string
		wrong    string // the only list that is not empty, with its content
	}{
		"nothing":          {a: kept, b: arrived, answered: []string{"1", "2", "3", "4"}},
		"no alerts at all": {},
		"one is lost":      {a: kept, b: arrived[:1], wrong: "lost 2"},
		"all are lost":     {a: kept, wrong: "lost 1 2"},
		"one is duplicated": {
			a: kept, b: append(slices.Clip(arrived), got(high, "a", "13")), wrong: "duplicated 1",
		},
		"one is not severe enough": {
			a: kept, b: append(slices.Clip(arrived), got(medium, "a", "13")), wrong: "forbidden 3",
		},
		"one must not be shared":       {a: kept, b: append(slices.Clip(arrived), got(red, "a", "13")), wrong: "forbidden 4"},
		"one has another severity":     {a: kept, b: []row{arrived[0], changed}, wrong: "changed 2"},
		"one has another source":       {a: kept, b: []row{arrived[0], other}, wrong: "changed 2"},
		"one is unknown at its origin": {a: kept[1:], b: arrived, wrong: "unknown 1"},
		"one came back to its origin": {
			a: append(slices.Clip(kept), got(high, "a", "13")), b: arrived, wrong: "echoed 1",
		},
		"one is stored twice at its origin": {a: append(slices.Clip(kept), twice), b: arrived, wrong: "doubled 5"},
		"one was accepted but not stored":   {a: kept, b: arrived, answered: []string{"1", "6", "6"}, wrong: "forgotten 6"},
	} {
		t.Run(name, func(t *testing.T) {
			r := compare(gate{[]string{"critical", "high"}, []string{"clear", "green", "amber"}},
				[]queue{{Site: "a", Rows: c.a, Answered: c.answered}, {Site: "b", Rows: c.b}})
			var wrong []string
			for what, ids := range lists(r) {
				if len(ids) > 0 {
					wrong = append(wrong, what+" "+strings.Join(ids, " "))
				}
			}
			if strings.Join(wrong, "; ") != c.wrong || r.Right != (c.wrong == "") {
				t.Errorf("found %q with right %t, want %q", wrong, r.Right, c.wrong)
			}
			if p := r.Pairs[0]; p.Accepted != len(queue{Rows: c.a}.local()) || p.Admitted-p.Present != len(p.Lost) {
				t.Errorf("%d accepted, %d admitted, %d present, %d lost", p.Accepted, p.Admitted, p.Present, len(p.Lost))
			}
		})
	}
}

// lists returns all lists of a report by name.
func lists(r report) map[string][]string {
	o, p := r.Sites[0], r.Pairs[0]
	return map[string][]string{"forgotten": o.Forgotten, "doubled": o.Doubled, "echoed": o.Echoed,
		"lost": p.Lost, "duplicated": p.Duplicated, "forbidden": p.Forbidden, "changed": p.Changed, "unknown": p.Unknown}
}

// filled creates a database of a site with alerts and returns its DSN.
func filled(t *testing.T, dsn string, alerts ...federation.Alert) string {
	t.Helper()
	st, err := store.Open(t.Context(), dsn)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := st.Migrate(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, a := range alerts {
		if a.Origin == nil {
			_, _, err = st.RaiseAlert(t.Context(), a, nil)
		} else {
			_, err = st.ReceiveAlerts(t.Context(), []federation.Alert{a},
				func([]intake.ReceivedAlert) []outboxdb.Outgoing { return []outboxdb.Outgoing{{Subject: "none"}} })
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := st.Close(); err != nil {
		t.Fatal(err)
	}
	return dsn
}

func check(t *testing.T, args ...string) (code int, out, errs string) {
	t.Helper()
	var o, e bytes.Buffer
	code = run(args, &o, &e)
	return code, o.String(), e.String()
}

func TestCheckFindsLostAlertsInSQLiteAndPostgres(t *testing.T) {
	at := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	var sent []federation.Alert
	for _, id := range []string{"one", "two"} {
		sent = append(sent, federation.NewAlert{Title: id, Severity: federation.High, Source: "test"}.Alert(id, at))
	}
	arrived := federation.Share(sent[0], natstest.Identity("site-a")).Received("three", at)
	a := filled(t, "sqlite:"+filepath.Join(t.TempDir(), "a.db"), sent...)
	for name, b := range map[string]string{
		"sqlite":   "sqlite:" + filepath.Join(t.TempDir(), "b.db"),
		"postgres": "",
	} {
		t.Run(name, func(t *testing.T) {
			if b == "" {
				b = postgrestest.Start(t)
			}
			filled(t, b, arrived)
			code, out, errs := check(t, "--json", "--site", "site-a="+a, "--site", "site-b="+b)
			var r report
			if err := json.Unmarshal([]byte(out), &r); err != nil || code != 1 {
				t.Fatalf("the check ended with %d, %v: %s%s", code, err, out, errs)
			}
			if p := r.Pairs[0]; p.Admitted != 2 || p.Present != 1 || strings.Join(p.Lost, " ") != "two" || len(p.Changed) > 0 {
				t.Errorf("the check found %+v", p)
			}
			if _, text, _ := check(t, "--site", "site-a="+a, "--site", "site-b="+b); !strings.Contains(text,
				"lost from site-a to site-b: two\n") || !strings.Contains(text, "WRONG.") {
				t.Errorf("the check printed %s", text)
			}

			filled(t, b, federation.Share(sent[1], natstest.Identity("site-a")).Received("four", at))
			if code, out, errs := check(t, "--site", "site-a="+a, "--site", "site-b="+b); code != 0 {
				t.Errorf("the check ended with %d: %s%s", code, out, errs)
			}
			if code, out, _ := check(t, "--severities", "critical", "--site", "site-a="+a, "--site", "site-b="+b); code != 1 ||
				!strings.Contains(out, "forbidden from site-a to site-b: one two") {
				t.Errorf("with a narrower gate the check ended with %d: %s", code, out)
			}
		})
	}
}

func TestCheckFailsIfInputIsInvalidOrUnreadable(t *testing.T) {
	dir := t.TempDir()
	a := "site-a=" + filled(t, "sqlite:"+filepath.Join(dir, "a.db"))
	answers := filepath.Join(dir, "answers")
	if err := os.WriteFile(answers, []byte("site-c 1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, args := range map[string][]string{
		"no site":                           nil,
		"one site":                          {"--site", a},
		"a site without database":           {"--site", a, "--site", "site-b"},
		"a missing database":                {"--site", a, "--site", "site-b=sqlite:" + filepath.Join(dir, "none.db")},
		"an unreachable PostgreSQL":         {"--site", a, "--site", "site-b=postgres://" + natstest.ClosedAddress(t) + "/none"},
		"a missing file of accepted alerts": {"--site", a, "--site", a, "--answered", filepath.Join(dir, "none")},
		"accepted alerts of another site":   {"--site", a, "--site", a, "--answered", answers},
	} {
		if code, out, errs := check(t, args...); code != 2 || errs == "" {
			t.Errorf("%s: the check ended with %d: %s%s", name, code, out, errs)
		}
	}
	if _, err := os.Stat(filepath.Join(dir, "none.db")); err == nil {
		t.Error("the check created a missing database")
	}
}
