package federation_test

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestReportShowsCaseAsItWasAtEndOfPeriod(t *testing.T) {
	hour := func(n int) time.Time { return time.Date(2026, 1, 31, n, 0, 0, 0, time.UTC) }
	id := func(n int) string { return fmt.Sprintf("0192f3a0-0000-7000-8000-%012d", n) }
	var entries []federation.Entry
	add := func(at int, site federation.SiteID, kind federation.EntryKind, body any) {
		data, err := json.Marshal(body)
		if err != nil {
			t.Fatal(err)
		}
		entries = append(entries, federation.Entry{ID: id(at), Site: site, Kind: kind, About: federation.AboutCase(id(2)),
			Order: int64(at), At: hour(at), TLP: federation.TLPAmber, Body: data})
	}
	add(2, "site-a", federation.EntryOpened, federation.OpenedBody{Title: "Beacons", Severity: federation.High})
	add(4, "site-a", federation.EntryOffered, federation.OfferBody{To: "site-b"})
	add(6, "site-b", federation.EntryAccepted, federation.AnswerBody{Offer: id(4)})
	add(8, "site-b", federation.EntryChanged, federation.ChangedBody{Term: id(4), Closed: new(true)})
	add(12, "site-b", federation.EntryChanged, federation.ChangedBody{Term: id(4), Closed: new(false)})
	for _, c := range []struct {
		from, to int
		want     string
	}{
		{0, 2, ""},
		{2, 5, "site-a>site-b {Opened:1 HandedOver:0 Closed:0 Open:1}"},
		{5, 7, "site-b> {Opened:0 HandedOver:1 Closed:0 Open:1}"},
		{7, 9, "site-b> {Opened:0 HandedOver:0 Closed:1 Open:0}"},
		{9, 11, ""},
		{7, 13, "site-b> {Opened:0 HandedOver:0 Closed:0 Open:1}"},
	} {
		p, got := federation.ReportPeriod{From: hour(c.from), To: hour(c.to)}, ""
		if one, ok := federation.ReportCaseOf(p, entries); ok {
			r := federation.ShiftReport{ReportPeriod: p, Cases: []federation.ReportCase{one}}
			got = fmt.Sprintf("%s>%s %+v", one.Owner, one.OfferedTo, r.CaseFigures())
		}
		if got != c.want {
			t.Errorf("from %d to %d: got %q, want %q", c.from, c.to, got, c.want)
		}
	}
}
