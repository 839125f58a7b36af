package federation_test

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestIndicatorTypeIsInferred(t *testing.T) {
	for text, want := range map[string]string{
		"203[.]0[.]113[.]7": "ip 203.0.113.7", "hxxp://Evil[.]example/a": "url http://evil.example/a", "t1490": "technique T1490",
		"srv-dc-01": "", "203.0.113": "", "198.51.100.0/24": "ip 198.51.100.0/24",
	} {
		kind, value, _ := federation.ReadIndicator("", text)
		if got := strings.TrimSpace(kind + " " + value); got != want {
			t.Errorf("ReadIndicator(%q) = %q, want %q", text, got, want)
		}
	}
}

func TestPackedIndicatorsFitInEntries(t *testing.T) {
	var all []federation.Indicator
	until := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	for n := range 2500 {
		i := federation.Indicator{Type: "url", Value: "http://evil.example/" + strings.Repeat("\u2028", n%300), Reason: "list", TLP: federation.TLPAmber, Until: until}
		if n%7 == 0 {
			i.Type, i.Until = "ip", until.Add(time.Duration(n)*time.Hour)
		}
		if n%100 == 0 {
			i.TLP = federation.TLPRed
		}
		all = append(all, i)
	}
	bodies, labels := federation.PackIndicators(all)
	got := map[string]int{}
	for n, b := range bodies {
		data, err := federation.Marshal(b)
		if err != nil {
			t.Fatal(err)
		}
		e := federation.Entry{
			ID: "01a2a5da-daca-7683-a3a2-3e002f0f6ca6", Site: "site-a", Kind: federation.EntryIndicator, About: "indicators/site-a", Order: 1, At: until, TLP: labels[n], Body: data,
		}
		if err := e.Validate(); err != nil {
			t.Errorf("entry %d: %v", n, err)
		}
		for _, i := range e.Indicators() {
			got[i.Type+string(i.TLP)+i.Until.String()+i.Value]++
		}
	}
	want := map[string]int{}
	for _, i := range all {
		want[i.Type+string(i.TLP)+i.Until.String()+i.Value]++
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("packed indicators differ (-want +got):\n%s", diff)
	}
}

func TestIndicatorsGoToAllPeersAndSightingsToAuthor(t *testing.T) {
	for _, c := range []struct {
		kind       federation.EntryKind
		site       federation.SiteID
		author     federation.SiteID
		tlp        federation.TLP
		toB, toC   bool
		acceptable bool // at site-b, from site-a
	}{
		{federation.EntryIndicator, "site-a", "site-a", federation.TLPAmber, true, true, true},
		{federation.EntryIndicatorWithdrawn, "site-a", "site-a", federation.TLPAmber, true, true, true},
		{federation.EntryIndicator, "site-a", "site-a", federation.TLPRed, false, false, false},
		{federation.EntrySighting, "site-a", "site-b", federation.TLPAmber, true, false, true},
		{federation.EntryIndicator, "site-c", "site-c", federation.TLPAmber, false, true, false}, // only its author sends it
	} {
		e := federation.Entry{Site: c.site, Kind: c.kind, About: federation.AboutIndicators(c.author), TLP: c.tlp}
		never := func(string) bool { return false }
		if b, to := e.MayReceive("site-a", "site-b", never, never), e.MayReceive("site-a", "site-c", never, never); b != c.toB || to != c.toC {
			t.Errorf("%+v: site-b %t, site-c %t", c, b, to)
		}
		if ok, _ := e.MaySend("site-b", "site-a"); ok != c.acceptable {
			t.Errorf("%+v: site-b accepts it from site-a: %t", c, ok)
		}
	}
}

func TestWatchOnlyIndicatorIsNotInGroupsThatOlderVersionsBlock(t *testing.T) {
	bodies, _ := federation.PackIndicators([]federation.Indicator{
		{Type: "ip", Value: "10.1.2.6", WatchOnly: true}, {Type: "ip", Value: "192.0.2.1"},
	})
	if len(bodies) != 2 || len(bodies[0].Groups) > 0 || len(bodies[0].WatchOnly) != 1 || len(bodies[1].Groups) != 1 {
		t.Errorf("got %+v", bodies)
	}
}
