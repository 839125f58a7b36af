package store

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// awkward contains characters that errors in quoting, JSON, placeholders or character sets would corrupt.
const awkward = "it's 50% of \"it\" \\ \\' ? ?0 \\u0000 \\\\u0000 {\"a\":null} \n\t東京 🙂 e\u0301 \u2028 $1 $$ <b>&amp; --; DROP"

func raisedAlertRoundTrips(t *testing.T, f fixture) {
	s := f.migrated(t)
	observed := time.Date(1970, 1, 1, 0, 0, 0, 1000, time.UTC)
	for _, at := range []time.Time{
		t0, t0.Truncate(time.Second), t0.Add(time.Microsecond),
		time.Date(2026, 7, 1, 1, 2, 3, 999_999_999, time.FixedZone("east", 5*3600+1800)),
		time.Date(9999, 12, 31, 23, 59, 59, 999_999_000, time.UTC),
	} {
		a := federation.NewAlert{
			Title: awkward + at.String(), Description: awkward, Severity: federation.Info, Source: awkward, AssetType: awkward,
			AffectedAssets: []string{awkward, "", `\u0000`}, MitreTechniques: []string{"T1071.001"}, RawLog: federation.RawLog(awkward), ObservedAt: &observed,
			IOCs: federation.IOCInput{Items: []federation.IOC{{Type: federation.FilePath, Value: awkward}, {Type: federation.Mutex, Value: `C:\u0000`}}},
		}.Alert(newID(t), at)
		stored, created, err := s.RaiseAlert(t.Context(), a, nil)
		if err != nil || !created {
			t.Fatalf("created is %v, error %v", created, err)
		}
		equal(t, "the answer", stored, a)
		equal(t, "the row", must(s.Alert(t.Context(), a.ID))(t), a)
	}

	bare := federation.Alert{ID: newID(t), Severity: federation.Low, TLP: federation.TLPAmber, Status: federation.New, DedupHash: "bare", CreatedAt: t0.In(time.Local).Add(7 * time.Nanosecond), UpdatedAt: t0}
	want := bare
	want.AffectedAssets, want.IOCs, want.MitreTechniques, want.CreatedAt = []string{}, []federation.IOC{}, []string{}, t0
	want.FirstSeenAt, want.LastSeenAt = &t0, &t0
	stored, _, err := s.RaiseAlert(t.Context(), bare, nil)
	if err != nil {
		t.Fatal(err)
	}
	equal(t, "nil lists become empty, times have microseconds", stored, want)
	got := must(s.Alert(t.Context(), bare.ID))(t)
	if !cmp.Equal(got, want) || got.CreatedAt.Location() != time.UTC {
		t.Errorf("the row is %+v", got)
	}
}

func labelsRoundTrip(t *testing.T, f fixture) {
	s := f.migrated(t)
	for _, l := range federation.TLPs() {
		a := alertOf(t, "labelled "+string(l), t0)
		a.TLP = l
		stored, _, err := s.RaiseAlert(t.Context(), a, nil)
		if err != nil {
			t.Fatal(err)
		}
		equal(t, "the answer", stored, a)
		equal(t, "the row", must(s.Alert(t.Context(), a.ID))(t), a)
		b := received(t, string(l))
		b.TLP = l
		must(s.ReceiveAlerts(t.Context(), []federation.Alert{b}, nil))(t)
		equal(t, "the row from a peer", must(s.Alert(t.Context(), b.ID))(t), b)
	}
	bare := alertOf(t, "without a label", t0)
	bare.TLP = ""
	stored, _, err := s.RaiseAlert(t.Context(), bare, nil)
	if err != nil {
		t.Fatal(err)
	}
	equal(t, "label of an alert without one", stored.TLP, federation.TLPAmber)
}

func rowsWithoutTLPBecomeAmber(t *testing.T, f fixture) {
	s := f.migrated(t)
	a := alertOf(t, "from before", t0)
	if _, _, err := s.RaiseAlert(t.Context(), a, nil); err != nil {
		t.Fatal(err)
	}
	for _, back := range []string{"DROP INDEX alerts_shared", "DROP INDEX alerts_tlp", "ALTER TABLE alerts DROP COLUMN tlp", "DELETE FROM auroramesh_migrations WHERE name = '0005_tlp'"} {
		if _, err := s.db.writer.ExecContext(t.Context(), back); err != nil {
			t.Fatal(err)
		}
	}
	equal(t, "applied", must(s.Migrate(t.Context()))(t), []string{"0005_tlp"})
	equal(t, "the row", must(s.Alert(t.Context(), a.ID))(t), a)
	equal(t, "its label", a.TLP, federation.TLPAmber)
}

func duplicateReturnsFirstAlert(t *testing.T, f fixture) {
	s := f.migrated(t)
	first, second := alertOf(t, "twice", t0), alertOf(t, "twice", after(time.Second))
	if _, created, err := s.RaiseAlert(t.Context(), first, []Outgoing{{MsgID: "first"}}); err != nil || !created {
		t.Fatalf("created is %v, error %v", created, err)
	}
	got, created, err := s.RaiseAlert(t.Context(), second, []Outgoing{{MsgID: "second"}})
	if err != nil || created {
		t.Fatalf("created is %v, error %v", created, err)
	}
	equal(t, "alert", []any{got.ID, got.Occurrences}, []any{first.ID, 2})
	equal(t, "outbox", messages(t, s), []string{"first"})
}

func concurrentDuplicatesCreateOneAlert(t *testing.T, f fixture) {
	stores := f.replicas(t, 3)
	type answer struct {
		id      string
		created bool
	}
	for round := range 5 {
		answers := atOnce(t, 9, func(i int) (answer, error) {
			a := alertOf(t, fmt.Sprint("same ", round), t0)
			got, created, err := stores[i%3].RaiseAlert(t.Context(), a, []Outgoing{{MsgID: a.ID, AlertID: a.ID}})
			if created != (got.ID == a.ID) {
				err = fmt.Errorf("created is %v, but the alert is %s and was %s", created, got.ID, a.ID)
			}
			return answer{got.ID, created}, err
		})
		made := 0
		for _, a := range answers {
			if a.id != answers[0].id {
				t.Errorf("one caller got the alert %s, another one %s", a.id, answers[0].id)
			}
			if a.created {
				made++
			}
		}
		equal(t, "callers that created it", made, 1)
		equal(t, "outbox", messages(t, stores[0]), []string{answers[0].id})
		clearOutbox(t, stores[0])
	}
}

var everyGate = federation.Gate{MinSeverity: federation.Info}

// raise stores alerts of the own site in one transaction.
func raise(t *testing.T, s *Store, all ...NewRecord) StoredRecords {
	t.Helper()
	return must(s.RaiseAlerts(t.Context(), own.ID, everyGate, all))(t)
}

// raising returns a record that creates the alert a, with one message for the peers. The audit record has the ID of the
// alert.
func raising(a federation.Alert) NewRecord {
	return NewRecord{
		Record: federation.Record{Alert: a},
		Share: func(g federation.Gates, a federation.Alert) ([]Outgoing, error) {
			if g.Default.MinSeverity != everyGate.MinSeverity || len(g.Peers) != 0 {
				return nil, fmt.Errorf("the gates are %+v", g)
			}
			return []Outgoing{{MsgID: a.Title, AlertID: a.ID, Trace: "trace of " + a.Title}}, nil
		},
		Audit: new(entry(a.ID)),
	}
}

func batchOfAlertsIsRaised(t *testing.T, f fixture) {
	s := f.migrated(t)
	there, one, double, two := alertOf(t, "there", t0), alertOf(t, "one", t0), alertOf(t, "one", after(time.Second)), alertOf(t, "two", t0)
	raise(t, s, raising(there))
	firstEvent := StoredMessages(own.ID, there.CreatedAt, []federation.Alert{there})[0]
	again := alertOf(t, "there", after(time.Minute))
	got := raise(t, s, raising(one), raising(again), raising(double), raising(two))
	secondEvent := StoredMessages(own.ID, one.CreatedAt, []federation.Alert{one, two})[0]
	outcomes := func(all []StoredRecord) (is []string) {
		for _, r := range all {
			is = append(is, fmt.Sprint(r.Alert.ID, " ", r.Outcome, " ", r.Alert.Occurrences))
		}
		return is
	}
	equal(t, "raised", outcomes(got.Records),
		[]string{one.ID + " new 2", there.ID + " occurrence 2", one.ID + " occurrence 2", two.ID + " new 1"})
	one = got.Records[0].Alert
	equal(t, "messages", messages(t, s), []string{"there", firstEvent.MsgID, "one", "two", secondEvent.MsgID})
	equal(t, "event", must(s.Outbox(t.Context(), 10))(t)[4].Payload, secondEvent.Payload)
	equal(t, "trace", must(s.Outbox(t.Context(), 3))(t)[2].Trace, "trace of one")
	more := raise(t, s, NewRecord{Record: federation.Record{Alert: again}})
	equal(t, "a third record", outcomes(more.Records), []string{there.ID + " occurrence 3"})
	equal(t, "messages after it", len(messages(t, s)), 5)
	equal(t, "no alerts", len(raise(t, s).Records), 0)
	equal(t, "read by their ids", must(s.AlertsOf(t.Context(), []string{two.ID, "nowhere", one.ID}))(t), map[string]federation.Alert{one.ID: one, two.ID: two})

	var records []string
	for _, r := range must(s.Audit(t.Context(), 0, 10))(t) {
		records = append(records, fmt.Sprint(r.ID, " ", r.Result, " ", r.Target))
	}
	record := func(a federation.Alert, created bool) string {
		if created {
			return fmt.Sprint(a.ID, " 201 ", entry(a.ID).Target, "/", a.ID)
		}
		return fmt.Sprint(a.ID, " 200 ", entry(a.ID).Target)
	}
	equal(t, "records, newest first", records,
		[]string{record(two, true), record(double, false), record(again, false), record(one, true), record(there, true)})
	equal(t, "the chain", must(s.VerifyAudit(t.Context(), nil))(t).Records, int64(5))
}

func concurrentBatchesCreateEachAlertOnce(t *testing.T, f fixture) {
	stores := f.replicas(t, 2)
	const alerts = 100
	var created atomic.Int64
	atOnce(t, 4, func(i int) (int, error) {
		all := make([]NewRecord, alerts)
		for j := range all { // half of the callers in reverse order
			n := j
			if i%2 == 1 {
				n = alerts - 1 - j
			}
			all[j] = raising(alertOf(t, fmt.Sprint(n), t0))
		}
		raised, err := stores[i%2].RaiseAlerts(t.Context(), own.ID, everyGate, all)
		for _, r := range raised.Records {
			if r.Outcome == federation.Created {
				created.Add(1)
			}
		}
		return len(raised.Records), err
	})
	equal(t, "created", int(created.Load()), alerts)
	v := must(stores[0].VerifyAudit(t.Context(), nil))(t)
	if v.Broken != nil || v.Records != 4*alerts {
		t.Errorf("%d records, broken: %+v", v.Records, v.Broken)
	}
}

// An alert and the messages about it are stored in one transaction.
func failedRaiseStoresNothing(t *testing.T, f fixture) {
	s := f.migrated(t)
	if _, err := s.db.writer.ExecContext(t.Context(), "ALTER TABLE outbox RENAME COLUMN payload TO gone"); err != nil {
		t.Fatal(err)
	}
	a := alertOf(t, "all or nothing", t0)
	if _, _, err := s.RaiseAlert(t.Context(), a, []Outgoing{{MsgID: "m"}}); err == nil || !strings.Contains(err.Error(), "storing the alert") {
		t.Fatalf("with a broken outbox the error is %v", err)
	}
	_, err := s.Alert(t.Context(), a.ID)
	isFault(t, err, fault.NotFound, a.ID)

	b := received(t, "1")
	if stored, err := s.ReceiveAlerts(t.Context(), []federation.Alert{b}, ofEach(func(federation.Alert, Arrival) Outgoing { return Outgoing{} })); err == nil || stored != nil {
		t.Fatalf("with a broken outbox stored is %v, error %v", stored, err)
	}
	_, err = s.Alert(t.Context(), b.ID)
	isFault(t, err, fault.NotFound, b.ID)
}

// ofEach returns a function that returns one message per alert.
func ofEach(message func(federation.Alert, Arrival) Outgoing) func([]ReceivedAlert) []Outgoing {
	return func(arrived []ReceivedAlert) (out []Outgoing) {
		for _, a := range arrived {
			out = append(out, message(a.Alert, a.Arrival))
		}
		return out
	}
}

func replaysAndDuplicatesAreNotStored(t *testing.T, f fixture) {
	s := f.migrated(t)
	receive := func(as ...federation.Alert) []Arrival {
		t.Helper()
		return must(s.ReceiveAlerts(t.Context(), as, ofEach(func(a federation.Alert, _ Arrival) Outgoing {
			return Outgoing{MsgID: a.Origin.AlertID, AlertID: a.ID}
		})))(t)
	}
	equal(t, "an empty batch", receive(), []Arrival{})
	one, two, three := received(t, "1"), received(t, "2"), received(t, "3")
	equal(t, "doubles in a batch", receive(one, two, received(t, "1"), one), []Arrival{Stored, Stored, Replayed, Replayed})
	equal(t, "replays", receive(received(t, "2"), three, received(t, "1")), []Arrival{Replayed, Stored, Replayed})
	equal(t, "replays only", receive(one, two, three), []Arrival{Replayed, Replayed, Replayed})
	page := must(s.ListAlerts(t.Context(), federation.AlertFilter{}))(t)
	equal(t, "rows", page.Total, 3)
	equal(t, "messages about the new alerts, in order", messages(t, s), []string{"1", "2", "3"})
	equal(t, "the first copy", must(s.Alert(t.Context(), one.ID))(t), one)
}

func concurrentBatchesStoreEachAlertOnce(t *testing.T, f fixture) {
	stores := f.replicas(t, 2)
	const alerts = 600
	counts := atOnce(t, 4, func(i int) (n int, err error) {
		batch := make([]federation.Alert, alerts)
		for j := range batch {
			batch[j] = received(t, fmt.Sprint(j))
		}
		// Half of the callers have the hashes in reverse order. If the store did not sort them, transactions would
		// deadlock.
		slices.SortFunc(batch, func(a, b federation.Alert) int {
			if i%2 == 0 {
				a, b = b, a
			}
			return strings.Compare(a.DedupHash, b.DedupHash)
		})
		stored, err := stores[i%2].ReceiveAlerts(t.Context(), batch, nil)
		for _, arrival := range stored {
			if arrival == Stored {
				n++
			}
		}
		return n, err
	})
	total := 0
	for _, n := range counts {
		total += n
	}
	equal(t, "alerts stored by all callers together", total, alerts)
	equal(t, "rows", must(stores[0].ListAlerts(t.Context(), federation.AlertFilter{}))(t).Total, alerts)
}

func receivedAlertRoundTrips(t *testing.T, f fixture) {
	s := f.migrated(t)
	a := received(t, "0197-ü")
	a.Origin.SiteName = awkward
	must(s.ReceiveAlerts(t.Context(), []federation.Alert{a, received(t, "other")}, nil))(t)
	equal(t, "the row", must(s.Alert(t.Context(), a.ID))(t), a)
}

// The largest valid alert can be stored together with the largest messages.
func largestAlertFits(t *testing.T, f fixture) {
	s := f.migrated(t)
	a := alertOf(t, strings.Repeat("界", federation.MaxTitle), t0)
	a.RawLog = strings.Repeat("界", federation.MaxRawLog)
	a.Description = strings.Repeat("'", federation.MaxDescription)
	for i := range federation.MaxIOCs {
		a.IOCs = append(a.IOCs, federation.IOC{Type: federation.UserAgent, Value: fmt.Sprint(i) + strings.Repeat("\\", federation.MaxIOCValue-4)})
	}
	out := []Outgoing{{MsgID: "m", Payload: make([]byte, 1<<20)}, {MsgID: "n", Payload: make([]byte, 1<<20)}}
	if _, _, err := s.RaiseAlert(t.Context(), a, out); err != nil {
		t.Fatalf("%.200s", err.Error())
	}
	if !cmp.Equal(must(s.Alert(t.Context(), a.ID))(t), a) {
		t.Error("the row differs")
	}
	batch := make([]federation.Alert, 20)
	for i := range batch {
		batch[i] = received(t, fmt.Sprint(i))
		batch[i].RawLog = a.RawLog
	}
	if _, err := s.ReceiveAlerts(t.Context(), batch, nil); err != nil {
		t.Fatalf("%.200s", err.Error())
	}
}

func unknownAlertIsNotFound(t *testing.T, f fixture) {
	s := f.migrated(t)
	_, err := s.Alert(t.Context(), "no-such-'id")
	isFault(t, err, fault.NotFound, "no-such-'id")
	_, err = s.UpdateAlert(t.Context(), "", "nor-this", federation.AlertPatch{Status: federation.Triaged}, t0, nil)
	isFault(t, err, fault.NotFound, "nor-this")
}

func alertsComeInPages(t *testing.T, f fixture) {
	s := f.migrated(t)
	empty := must(s.ListAlerts(t.Context(), federation.AlertFilter{}))(t)
	equal(t, "an empty list", empty, federation.List[federation.Alert]{Items: []federation.Alert{}, Limit: federation.DefaultPageLimit})

	var want []string // newest first; three alerts each have the same time and are ordered by ID
	for i := range 120 {
		a := alertOf(t, fmt.Sprint("n ", i), after(time.Duration(i/3)*time.Microsecond))
		a.ID = fmt.Sprintf("%04d", (i*37)%1000)
		if _, _, err := s.RaiseAlert(t.Context(), a, nil); err != nil {
			t.Fatal(err)
		}
	}
	for first := 117; first >= 0; first -= 3 {
		ids := []string{}
		for i := first; i < first+3; i++ {
			ids = append(ids, fmt.Sprintf("%04d", (i*37)%1000))
		}
		for range ids {
			top := 0
			for i := range ids {
				if ids[i] > ids[top] {
					top = i
				}
			}
			want = append(want, ids[top])
			ids[top] = ""
		}
	}
	var got []string
	for skip := 0; skip < 120; skip += 50 {
		page := must(s.ListAlerts(t.Context(), federation.AlertFilter{Page: federation.Page{Skip: skip}}))(t)
		if page.Total != 120 || page.Skip != skip || page.Limit != 50 {
			t.Errorf("the page at %d has total %d, skip %d, limit %d", skip, page.Total, page.Skip, page.Limit)
		}
		for _, a := range page.Items {
			got = append(got, a.ID)
		}
	}
	equal(t, "all pages", got, want)
	past := must(s.ListAlerts(t.Context(), federation.AlertFilter{Page: federation.Page{Skip: 1000, Limit: 10}}))(t)
	equal(t, "past the end", past, federation.List[federation.Alert]{Items: []federation.Alert{}, Total: 120, Skip: 1000, Limit: 10})
}

// The total of a list is limited, but the last page has the exact number.
func alertCountStopsAtItsLimit(t *testing.T, f fixture) {
	s := f.migrated(t)
	var as []federation.Alert
	for i := range 9 {
		as = append(as, received(t, fmt.Sprint(i)))
	}
	must(s.ReceiveAlerts(t.Context(), as, nil))(t)
	of := as[0].Origin.SiteID
	equal(t, "alerts of the origin", must(s.CountAlertsOf(t.Context(), []federation.SiteID{of, "site-z"}))(t), map[federation.SiteID]int{of: 9})
	equal(t, "alerts of an unknown origin", must(s.CountAlertsOf(t.Context(), []federation.SiteID{"site-z"}))(t), map[federation.SiteID]int{})
	equal(t, "without an origin", must(s.CountAlertsOf(t.Context(), nil))(t), map[federation.SiteID]int{})
	total := func(skip, limit int) []any {
		t.Helper()
		page := must(s.ListAlerts(t.Context(), federation.AlertFilter{Page: federation.Page{Skip: skip, Limit: limit}}))(t)
		return []any{len(page.Items), page.Total, page.More}
	}
	for _, c := range []struct {
		counted, skip, limit int
		want                 []any
	}{
		{9, 0, 4, []any{4, 9, false}},
		{8, 0, 4, []any{4, 8, true}},
		{5, 0, 9, []any{9, 9, true}}, // at least the number of alerts on the page
		{5, 4, 4, []any{4, 8, true}},
		{5, 8, 4, []any{1, 9, false}}, // the last page
		{5, 0, 20, []any{9, 9, false}},
		{5, 20, 4, []any{0, 5, true}},
	} {
		s.db.searchLimits.counted = c.counted
		equal(t, fmt.Sprintf("limit %d, skip %d, page size %d", c.counted, c.skip, c.limit), total(c.skip, c.limit), c.want)
	}
}

// With several filters, a request examines a limited number of alerts, starting with the most selective filter. All
// pages together must contain the same alerts as a search without a limit.
func listWithSeveralFiltersStopsAtItsLimit(t *testing.T, f fixture) {
	s := f.migrated(t)
	as := make([]federation.Alert, 120)
	for i := range as {
		as[i] = received(t, fmt.Sprint(i))
		as[i].CreatedAt = after(time.Duration(i/2) * time.Second) // two alerts per second
		as[i].Severity, as[i].TLP = federation.Severities()[i%3], federation.TLPs()[i%2]
	}
	must(s.ReceiveAlerts(t.Context(), as, nil))(t)
	everything := s.db.searchLimits
	few := everything
	few.counted = 7
	for name, filter := range map[string]federation.AlertFilter{
		"matching filters":      {Severity: federation.Severities()[1], TLP: federation.TLPs()[0]},
		"contradicting filters": {Severity: federation.Severities()[1], Source: "suricata"},
		"a rare combination":    {Severity: federation.Severities()[2], TLP: federation.TLPs()[1], Source: as[0].Source},
		"after a cursor":        {Severity: federation.Severities()[1], TLP: federation.TLPs()[0], After: federation.CursorOf(as[60])},
	} {
		for _, skip := range []int{0, 3, 9, 1000} {
			pages := func(r searchLimits) (ids []string, total, answers int) {
				s.db.searchLimits = r
				q := filter
				for q.Skip, q.Limit = skip, 4; ; answers++ {
					page := must(s.ListAlerts(t.Context(), q))(t)
					for _, a := range page.Items {
						ids = append(ids, a.ID)
					}
					total += page.Total
					if (page.LookedTo != "") != page.More && len(page.Items) < q.Limit {
						t.Fatalf("%s: the search reached %q, and More is %t", name, page.LookedTo, page.More)
					}
					switch {
					case page.LookedTo != "":
						q.After, q.Skip = must(federation.ParseCursor("after", page.LookedTo))(t), max(0, q.Skip-page.Total)
					case len(page.Items) == q.Limit:
						total -= page.Total // the next page includes it again
						q.Skip += q.Limit
					default:
						return ids, total, answers + 1
					}
					if answers > 200 {
						t.Fatalf("%s: the search does not end", name)
					}
				}
			}
			want, all, _ := pages(everything)
			got, total, answers := pages(few)
			what := fmt.Sprintf("%s, skip %d", name, skip)
			equal(t, what, got, want)
			if skip == 0 {
				equal(t, what+": total", total, all)
			}
			if answers == 1 && name != "contradicting filters" {
				t.Errorf("%s: one request has examined all alerts", what)
			}
		}
	}
	s.db.searchLimits = few
	page := must(s.ListAlerts(t.Context(), federation.AlertFilter{Severity: federation.Severities()[1], TLP: federation.TLPs()[0]}))(t)
	equal(t, "the search follows the more selective filter", page.LookedTo, federation.CursorOf(as[100]).String()) // the seventh alert of this severity; the label is more common
	s.db.searchLimits = everything
}

func alertsAreFiltered(t *testing.T, f fixture) {
	s := f.migrated(t)
	for i, sev := range federation.Severities() {
		a := alertOf(t, fmt.Sprint("local ", i), after(time.Duration(i)*time.Second))
		a.Severity, a.TLP = sev, federation.TLPs()[i]
		if _, _, err := s.RaiseAlert(t.Context(), a, nil); err != nil {
			t.Fatal(err)
		}
		if sev == federation.High {
			must(s.UpdateAlert(t.Context(), "", a.ID, federation.AlertPatch{Status: federation.Resolved}, t0, nil))(t)
		}
	}
	must(s.ReceiveAlerts(t.Context(), []federation.Alert{received(t, "1"), received(t, "2")}, nil))(t)
	for name, test := range map[string]struct {
		filter federation.AlertFilter
		want   int
	}{
		"everything":                    {federation.AlertFilter{}, 7},
		"a severity":                    {federation.AlertFilter{Severity: federation.Critical}, 3},
		"a status":                      {federation.AlertFilter{Status: federation.Resolved}, 1},
		"a label":                       {federation.AlertFilter{TLP: federation.TLPAmberStrict}, 1},
		"a local source":                {federation.AlertFilter{Source: "suricata"}, 5},
		"a peer":                        {federation.AlertFilter{Source: "federation:site-b"}, 2},
		"a source in another case":      {federation.AlertFilter{Source: "SURICATA"}, 0},
		"a source with a wildcard":      {federation.AlertFilter{Source: "%"}, 0},
		"all three":                     {federation.AlertFilter{Severity: federation.Critical, Status: federation.New, Source: "suricata"}, 1},
		"all three, one does not match": {federation.AlertFilter{Severity: federation.Critical, Status: federation.Resolved, Source: "suricata"}, 0},
	} {
		page := must(s.ListAlerts(t.Context(), test.filter))(t)
		if page.Total != test.want || len(page.Items) != test.want {
			t.Errorf("%s: total %d with %d items, want %d", name, page.Total, len(page.Items), test.want)
		}
	}
}

// Frequent queries must read an index in its order and not sort.
func listsUseIndexes(t *testing.T, f fixture) {
	s := f.migrated(t)
	for batch := range 20 {
		as := make([]federation.Alert, 200)
		out := make([]Outgoing, 20)
		for i := range as {
			n := batch*200 + i
			as[i] = received(t, fmt.Sprint(n))
			as[i].CreatedAt = after(time.Duration(n) * time.Second)
			as[i].Severity, as[i].Status, as[i].Source = federation.Low, federation.Resolved, "suricata"
			switch n % 100 { // rare values, because an index does not help with common ones
			case 10:
				as[i].Severity = federation.High
			case 20:
				as[i].Status = federation.Escalated
			case 30:
				as[i].Source = "wazuh"
			}
		}
		for i := range out {
			out[i] = Outgoing{MsgID: fmt.Sprint(batch, i), Priority: i % 5}
		}
		must(s.ReceiveAlerts(t.Context(), as, nil))(t)
		if _, _, err := s.RaiseAlert(t.Context(), alertOf(t, fmt.Sprint(batch), t0), out); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := s.db.writer.ExecContext(t.Context(), "ANALYZE"); err != nil {
		t.Fatal(err)
	}
	list := func(f federation.AlertFilter) string {
		f.Page = f.WithDefaults()
		chosen, _, err := selectFiltered(t.Context(), s.db.reader, s.db.searchLimits, f)
		if err != nil {
			t.Fatal(err)
		}
		return pageOf(chosen(), f).String()
	}
	count := func(f federation.AlertFilter) string {
		chosen, _, err := selectFiltered(t.Context(), s.db.reader, s.db.searchLimits, f)
		if err != nil {
			t.Fatal(err)
		}
		return countUpToLimit(s.db.reader, s.db.searchLimits, chosen()).String()
	}
	for _, test := range []struct{ name, query string }{
		{"alerts_titles", list(federation.AlertFilter{})},
		{"alerts_severity", list(federation.AlertFilter{Severity: federation.High})},
		{"alerts_status", list(federation.AlertFilter{Status: federation.Escalated})},
		{"alerts_source", list(federation.AlertFilter{Source: "wazuh"})},
		{"alerts_severity", count(federation.AlertFilter{Severity: federation.High})},
		{"alerts_status", count(federation.AlertFilter{Status: federation.Escalated})},
		{"alerts_source", count(federation.AlertFilter{Source: "wazuh"})},
		{"alerts_dedup_hash", s.db.reader.NewSelect().Model((*alertRow)(nil)).Where("dedup_hash = ?", "x").String()},
		{"outbox_next", waiting(s.db.reader.NewSelect().Model((*outboxRow)(nil)), 100).String()},
	} {
		name, query := test.name, test.query
		text := plan(t, s, query)
		if !strings.Contains(text, name) || strings.Contains(text, "Sort") || strings.Contains(text, "TEMP B-TREE") {
			t.Errorf("%s does not use the order of the index %s:\n%s", query, name, text)
		}
	}
}

// plan returns the query plan of the database.
func plan(t *testing.T, s *Store, query string, args ...any) string {
	t.Helper()
	explain := "EXPLAIN QUERY PLAN "
	if s.db.dialect.name == "postgres" {
		explain = "EXPLAIN "
	}
	rows := must(s.db.writer.DB.QueryContext(t.Context(), explain+query, args...))(t) // not through bun, which would replace placeholders
	cols := must(rows.Columns())(t)
	var plan strings.Builder
	for rows.Next() {
		cells := make([]any, len(cols))
		for i := range cells {
			cells[i] = new(any)
		}
		if err := rows.Scan(cells...); err != nil {
			t.Fatal(err)
		}
		fmt.Fprintln(&plan, *cells[len(cells)-1].(*any))
	}
	if err := rows.Close(); err != nil {
		t.Fatal(err)
	}
	return plan.String()
}

func updateChangesAlertAndAddsMessages(t *testing.T, f fixture) {
	s := f.migrated(t)
	a := alertOf(t, "triage me", t0)
	other := alertOf(t, "leave me", t0)
	for _, a := range []federation.Alert{a, other} {
		if _, _, err := s.RaiseAlert(t.Context(), a, nil); err != nil {
			t.Fatal(err)
		}
	}
	var changed []federation.Alert
	event := func(_, a federation.Alert) ([]Outgoing, error) {
		changed = append(changed, a)
		return []Outgoing{{MsgID: "updated-" + string(a.Status), AlertID: a.ID, Version: a.Version}}, nil
	}
	want := a
	want.Version, want.Status, want.UpdatedAt, want.Tracking.SharedAt = 600, federation.Investigating, after(time.Minute), after(time.Minute)
	equal(t, "the answer", must(s.UpdateAlert(t.Context(), "", a.ID, federation.AlertPatch{Status: federation.Investigating}, after(time.Minute), event))(t), want)
	equal(t, "a change without effect", must(s.UpdateAlert(t.Context(), "", a.ID, federation.AlertPatch{Status: federation.Investigating}, after(time.Hour), event))(t), want)
	equal(t, "the row", must(s.Alert(t.Context(), a.ID))(t), want)
	equal(t, "the other row", must(s.Alert(t.Context(), other.ID))(t), other)
	equal(t, "the alert passed for the message", changed, []federation.Alert{want})
	queued := must(s.Outbox(t.Context(), 10))(t)
	if len(queued) != 1 || queued[0].MsgID != "updated-investigating" || !queued[0].QueuedAt.Equal(after(time.Minute)) {
		t.Errorf("the outbox has %+v", queued)
	}
}

func concurrentUpdatesAddMessagesOnce(t *testing.T, f fixture) {
	stores := f.replicas(t, 2)
	a := alertOf(t, "changed concurrently", t0)
	if _, _, err := stores[0].RaiseAlert(t.Context(), a, nil); err != nil {
		t.Fatal(err)
	}
	atOnce(t, 6, func(i int) (federation.Alert, error) {
		return stores[i%2].UpdateAlert(t.Context(), "", a.ID, federation.AlertPatch{Status: federation.Resolved}, t0, func(_, _ federation.Alert) ([]Outgoing, error) {
			return []Outgoing{{MsgID: "resolved"}}, nil
		})
	})
	equal(t, "outbox", messages(t, stores[0]), []string{"resolved"})
}

func outboxIsSortedByPriority(t *testing.T, f fixture) {
	s := f.migrated(t)
	n, oldest, err := s.OutboxDepth(t.Context())
	if n != 0 || oldest != nil || err != nil {
		t.Errorf("an empty outbox has %d messages, oldest %v, error %v", n, oldest, err)
	}
	for i, priorities := range [][]int{{1, 5}, {5, 3, 0}} {
		var out []Outgoing
		for j, p := range priorities {
			out = append(out, Outgoing{Subject: "s.ü", MsgID: fmt.Sprintf("%d-%d", i, j), Priority: p, Payload: []byte(awkward)})
		}
		if _, _, err := s.RaiseAlert(t.Context(), alertOf(t, fmt.Sprint(i), after(time.Duration(1-i)*time.Second)), out); err != nil {
			t.Fatal(err)
		}
	}
	equal(t, "order", messages(t, s), []string{"0-1", "1-0", "1-1", "0-0", "1-2"})
	some := must(s.Outbox(t.Context(), 2))(t)
	if len(some) != 2 || string(some[0].Payload) != awkward || some[0].Subject != "s.ü" {
		t.Errorf("the first two messages are %+v", some)
	}
	n, oldest, err = s.OutboxDepth(t.Context())
	if n != 5 || oldest == nil || !oldest.Equal(t0) || err != nil {
		t.Errorf("the outbox has %d messages, oldest %v, error %v", n, oldest, err)
	}
}

func publishedMessagesAreDeletedFromOutbox(t *testing.T, f fixture) {
	s := f.migrated(t)
	if _, _, err := s.RaiseAlert(t.Context(), alertOf(t, "a", t0), []Outgoing{{MsgID: "1"}, {MsgID: "2"}, {MsgID: "3"}}); err != nil {
		t.Fatal(err)
	}
	queued := must(s.Outbox(t.Context(), 10))(t)
	for _, done := range [][]Confirmed{nil, {{Queued: queued[0]}, {Queued: queued[2]}}, {{Queued: queued[0]}, {Queued: Queued{ID: 4711}}}} {
		if _, err := s.Published(t.Context(), t0, done); err != nil {
			t.Fatal(err)
		}
	}
	equal(t, "remaining messages", messages(t, s), []string{"2"})
}

func sequencesOfPublishedAlertsAreStored(t *testing.T, f fixture) {
	s := f.migrated(t)
	out := []Outgoing{
		{MsgID: "event"}, {MsgID: "1", AlertID: "a-1", Version: 1}, {MsgID: "2", AlertID: "a-2", Version: 1},
		{MsgID: "1/2", AlertID: "a-1", Version: 2}, {MsgID: "2/b", AlertID: "a-2", Version: 1, Peer: "site-b"},
	}
	if _, _, err := s.RaiseAlert(t.Context(), alertOf(t, "a", t0), out); err != nil {
		t.Fatal(err)
	}
	sharing := func(alert string, peer federation.SiteID) Sharing {
		return must(s.Sharing(t.Context(), alert, peer))(t)
	}
	equal(t, "in the outbox", sharing("a-1", "site-b"), Sharing{Waiting: true})
	queued := must(s.Outbox(t.Context(), 10))(t)
	publish := func(at time.Time, done ...Confirmed) {
		t.Helper()
		if _, err := s.Published(t.Context(), at, done); err != nil {
			t.Fatal(err)
		}
	}
	publish(t0, Confirmed{queued[0], 9}, Confirmed{queued[1], 1 << 40})
	equal(t, "the first version", sharing("a-1", "site-b"), Sharing{Waiting: true, Version: 1, Sequence: 1 << 40, PublishedAt: t0})
	publish(t0, Confirmed{queued[3], 1<<40 + 1}, Confirmed{queued[1], 1 << 40})
	publish(after(-time.Second), Confirmed{queued[1], 1<<40 + 2}, Confirmed{queued[3], 1<<40 + 3}) // after the clock was corrected
	equal(t, "the second version", sharing("a-1", "site-b"), Sharing{Version: 2, Sequence: 1<<40 + 3, PublishedAt: after(-time.Second)})
	publish(after(time.Second), Confirmed{queued[3], 7}) // into a recreated stream
	equal(t, "the second version, sent again", sharing("a-1", "site-b"), Sharing{Version: 2, Sequence: 7, PublishedAt: after(time.Second)})
	publish(t0, Confirmed{queued[4], 11})
	equal(t, "in the outbox for all peers", sharing("a-2", "site-c"), Sharing{Waiting: true})
	equal(t, "a copy for site-b and one in the outbox for all", sharing("a-2", "site-b"), Sharing{Waiting: true, Version: 1, Sequence: 11, PublishedAt: t0, Peer: "site-b"})
	equal(t, "only the copy for site-b", must(s.OwnSharing(t.Context(), "a-2", "site-b"))(t), Sharing{Version: 1, Sequence: 11, PublishedAt: t0, Peer: "site-b"})
	publish(after(-time.Second), Confirmed{queued[2], 1 << 41})
	equal(t, "the later publication counts", sharing("a-2", "site-b"), Sharing{Version: 1, Sequence: 11, PublishedAt: t0, Peer: "site-b"})
	equal(t, "the version for all peers", sharing("a-2", "site-c"), Sharing{Version: 1, Sequence: 1 << 41, PublishedAt: after(-time.Second)})
	equal(t, "several alerts", must(s.Sharings(t.Context(), []string{"a-1", "a-2", "a-3"}, "", "site-b"))(t),
		map[string]Sharing{"a-1": sharing("a-1", "site-b"), "a-2": sharing("a-2", "site-b")})
	equal(t, "never shared", sharing("a-3", "site-b"), Sharing{})
	equal(t, "an empty alert ID", sharing("", "site-b"), Sharing{})
}

func TestSharingReportsWhetherStreamStillHoldsAlert(t *testing.T) {
	s := Sharing{Sequence: 5, PublishedAt: t0}
	for name, c := range map[string]struct {
		made        time.Time
		first, last uint64
		in          bool
	}{
		"in the stream":    {after(-time.Hour), 1, 9, true},
		"the only message": {t0, 5, 5, true},
		"expired":          {after(-time.Hour), 6, 9, false},
		"after the end":    {after(-time.Hour), 1, 4, false},
		"recreated stream": {after(time.Microsecond), 1, 9, false},
	} {
		if got := s.In(c.made, c.first, c.last); got != c.in {
			t.Errorf("%s: %t", name, got)
		}
	}
	if (Sharing{PublishedAt: t0}).In(t0, 0, 9) {
		t.Error("an alert that was never published is in the stream")
	}
}

func newerVersionFromPeerWins(t *testing.T, f fixture) {
	s := f.migrated(t)
	version := func(n int, title string) federation.Alert {
		a := received(t, "1")
		a.Version, a.Title, a.UpdatedAt = n, title, after(time.Duration(n)*time.Minute)
		a.Origin.Status = federation.Investigating
		return a
	}
	first := version(1, "first")
	var arrivals []string
	receive := func(as ...federation.Alert) []Arrival {
		t.Helper()
		return must(s.ReceiveAlerts(t.Context(), as, ofEach(func(a federation.Alert, arrival Arrival) Outgoing {
			arrivals = append(arrivals, fmt.Sprintf("%t %d %s %d", a.ID == first.ID, a.Version, a.Title, arrival))
			return Outgoing{}
		})))(t)
	}
	equal(t, "the first version", receive(first), []Arrival{Stored})
	must(s.UpdateAlert(t.Context(), "", first.ID, federation.AlertPatch{Status: federation.Escalated}, t0, nil))(t)
	equal(t, "the third before the second", receive(version(2, "second"), version(3, "third"), received(t, "2")), []Arrival{Replayed, Updated, Stored})
	equal(t, "older versions", receive(version(2, "late"), version(3, "again"), version(1, "first")), []Arrival{Replayed, Replayed, Replayed})
	taken := version(4, "nothing")
	taken.Retraction = &federation.Retraction{At: t0, Reason: "in error"}
	unknown := received(t, "unknown here")
	unknown.Version, unknown.Retraction = 2, taken.Retraction
	equal(t, "a retracted alert, and an unknown one", receive(taken, unknown), []Arrival{Updated, Replayed})
	equal(t, "only an unknown one", receive(unknown), []Arrival{Replayed})
	equal(t, "reported arrivals", arrivals, []string{"true 1 first 1", "true 3 third 2", "false 1 beacon 2 1", "true 4 third 2"})

	want := version(4, "third")
	want.ID, want.Status, want.CreatedAt, want.Retraction = first.ID, federation.Escalated, first.CreatedAt, taken.Retraction
	equal(t, "the row", must(s.Alert(t.Context(), first.ID))(t), want)
}

func concurrentVersionsKeepNewest(t *testing.T, f fixture) {
	stores := f.replicas(t, 2)
	first := received(t, "1")
	must(stores[0].ReceiveAlerts(t.Context(), []federation.Alert{first}, nil))(t)
	arrivals := atOnce(t, 8, func(i int) ([]Arrival, error) {
		a := received(t, "1")
		a.Version = 2 + (i*5)%8
		return stores[i%2].ReceiveAlerts(t.Context(), []federation.Alert{a}, nil)
	})
	if n := must(stores[0].Alert(t.Context(), first.ID))(t).Version; n != 9 {
		t.Errorf("version %d is stored, after %v", n, arrivals)
	}
}

func rowsWithoutVersionBecomeVersionOne(t *testing.T, f fixture) {
	s := f.migrated(t)
	mine, red, theirs := alertOf(t, "mine", t0), alertOf(t, "red", t0), received(t, "1")
	red.TLP, red.SharedSeverity = federation.TLPRed, ""
	for _, a := range []federation.Alert{mine, red} {
		if _, _, err := s.RaiseAlert(t.Context(), a, nil); err != nil {
			t.Fatal(err)
		}
	}
	must(s.ReceiveAlerts(t.Context(), []federation.Alert{theirs}, nil))(t)
	back := []string{"DROP INDEX alerts_shared", "DROP INDEX alerts_received", "DROP INDEX alerts_closed", "DROP INDEX outbox_alert", "DELETE FROM auroramesh_migrations WHERE name = '0008_alert_versions'", "DROP TABLE published_alerts", "ALTER TABLE outbox DROP COLUMN peer", "ALTER TABLE outbox DROP COLUMN version", "ALTER TABLE outbox DROP COLUMN withdraws",
		"CREATE TABLE shared_alerts (alert_id text PRIMARY KEY, sequence bigint NOT NULL, shared_at " + s.db.dialect.timeType + " NOT NULL)",
		"INSERT INTO shared_alerts VALUES ('a-1', 7, " + s.db.dialect.now + ")"}
	for _, c := range []string{"version", "shared_severity", "retraction", "retracted_at", "origin_status", "origin_updated_at"} {
		back = append(back, "ALTER TABLE alerts DROP COLUMN "+c)
	}
	for _, b := range back {
		if _, err := s.db.writer.ExecContext(t.Context(), b); err != nil {
			t.Fatal(b, err)
		}
	}
	equal(t, "applied", must(s.Migrate(t.Context()))(t), []string{"0008_alert_versions"})
	later := map[string]string{"sqlite": "INTEGER NOT NULL DEFAULT 0", "postgres": "boolean NOT NULL DEFAULT false"} // added by a later migration
	if _, err := s.db.writer.ExecContext(t.Context(), "ALTER TABLE published_alerts ADD COLUMN passed "+later[s.db.dialect.name]); err != nil {
		t.Fatal(err)
	}
	for _, a := range []federation.Alert{mine, red, theirs} {
		equal(t, "the row", must(s.Alert(t.Context(), a.ID))(t), a)
	}
	if got := must(s.Sharing(t.Context(), "a-1", "site-b"))(t); got.Version != 1 || got.Sequence != 7 {
		t.Errorf("its sequence: %+v", got)
	}
}

// An alert leaves the outbox in the transaction that records its sequence.
func sharingIsRecordedInOneTransaction(t *testing.T, f fixture) {
	s := f.migrated(t)
	if _, _, err := s.RaiseAlert(t.Context(), alertOf(t, "a", t0), []Outgoing{{MsgID: "1", AlertID: "a-1"}}); err != nil {
		t.Fatal(err)
	}
	if _, err := s.db.writer.ExecContext(t.Context(), "DROP TABLE published_alerts"); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Published(t.Context(), t0, []Confirmed{{Queued{ID: 1, Outgoing: Outgoing{AlertID: "a-1"}}, 1}}); err == nil {
		t.Error("no error although the sequence could not be stored")
	}
	equal(t, "remaining messages", messages(t, s), []string{"1"})
}

// A replica that confirms a message late must not delete a newer one.
func outboxIDsAreNeverReused(t *testing.T, f fixture) {
	s := f.migrated(t)
	seen := map[int64]bool{}
	for i := range 3 {
		if _, _, err := s.RaiseAlert(t.Context(), alertOf(t, fmt.Sprint(i), t0), []Outgoing{{MsgID: "m"}}); err != nil {
			t.Fatal(err)
		}
		id := must(s.Outbox(t.Context(), 1))(t)[0].ID
		if seen[id] {
			t.Errorf("the ID %d was used twice", id)
		}
		seen[id] = true
		clearOutbox(t, s)
	}
}
