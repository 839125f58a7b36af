package meshmap_test

import (
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/auroramesh/auroramesh/internal/mesh/meshmap"
	"github.com/auroramesh/auroramesh/shared/federation"
)

var noon = time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC)

// mesh returns the topology of n sites as seen by site-000, which is the primary.
func mesh(n int) federation.Topology {
	t := federation.Topology{SiteID: "site-000", GeneratedAt: noon}
	median := 12.3
	for i := range n {
		id := federation.SiteID(fmt.Sprintf("site-%03d", i))
		s := federation.Site{
			ID: id, Name: fmt.Sprintf("Site <%d>", i), Tier: federation.Secondary, Status: federation.Online,
			AgentsTotal: 10, AgentsOnline: 9,
		}
		if i == 0 {
			s.Tier, s.Local = federation.Primary, true
		} else {
			l := federation.NewLink("site-000", id, noon)
			l.Latency = &federation.Latency{MedianMs: &median, Echoes: 120}
			l.PeerView = &federation.LinkView{Peer: "site-000", Status: federation.Healthy, Latency: l.Latency, At: noon}
			t.Links = append(t.Links, l)
		}
		t.Sites = append(t.Sites, s)
	}
	return t
}

// checkXML fails the test if an SVG element is not well-formed.
func checkXML(t *testing.T, svg string) {
	t.Helper()
	d := xml.NewDecoder(strings.NewReader(svg))
	for {
		if _, err := d.Token(); errors.Is(err, io.EOF) {
			return
		} else if err != nil {
			t.Fatalf("%v in %s", err, svg)
		}
	}
}

func TestDownLinkHasNoLatency(t *testing.T) {
	topology := mesh(2)
	l := &topology.Links[0]
	l.Status, l.Cause = federation.Down, federation.TransportDisconnected
	got := meshmap.Links(topology)[0]
	if got.Status() != federation.Down || got.Back.Status != meshmap.Unknown || got.Out.Latency != nil ||
		got.Back.Latency != nil {
		t.Errorf("got %+v, want a link that is down, without latency", got)
	}
	l.PeerView.Status = federation.LinkDegraded
	if got := meshmap.Links(topology)[0]; got.Back.Status != federation.LinkDegraded || got.Back.Latency != nil {
		t.Errorf("got %+v, want the status of the peer without latency", got.Back)
	}
}

func TestLinkHasWorseStatusOfBothDirections(t *testing.T) {
	topology := mesh(2)
	view := topology.Links[0].PeerView
	view.Status, view.Cause = federation.LinkDegraded, federation.EchoLost
	e := meshmap.Links(topology)[0]
	if e.Status() != federation.LinkDegraded || e.Cause() != federation.EchoLost || e.Out.Status != federation.Healthy {
		t.Errorf("got %+v, want the status and the cause of the peer", e)
	}
}

func TestMatrixCombinesMeasurementsOfAllSites(t *testing.T) {
	own := mesh(3)
	own.Links[1].PeerView = nil // no heartbeat of site-002
	other := federation.Topology{SiteID: "site-001", Links: []federation.Link{
		{ID: "link-site-001-site-002", SiteA: "site-001", SiteB: "site-002", Status: federation.LinkDegraded},
	}}
	var got [][]federation.LinkStatus
	for _, row := range meshmap.NewMatrix(own, other).Rows {
		var statuses []federation.LinkStatus
		for _, c := range row {
			statuses = append(statuses, c.Status)
		}
		got = append(got, statuses)
	}
	const u, h, d = meshmap.Unknown, federation.Healthy, federation.LinkDegraded
	if diff := cmp.Diff([][]federation.LinkStatus{{u, h, h}, {h, u, d}, {u, u, u}}, got); diff != "" {
		t.Errorf("statuses (-want +got):\n%s", diff)
	}
}

func TestPercentNeverRoundsToZeroOrHundred(t *testing.T) {
	for share, want := range map[float64]string{
		0: "0 %", 0.0004: "< 0.1 %", 0.05: "5.0 %", 0.5: "50 %", 0.995: "99.5 %", 0.9999: "> 99.9 %", 1: "100 %",
	} {
		if got := meshmap.Percent(share); got != want {
			t.Errorf("Percent(%v) = %s, want %s", share, got, want)
		}
	}
}

func TestMillisecondsAreRoundedToTwoDigits(t *testing.T) {
	for ms, want := range map[float64]string{0.04: "0.0 ms", 9.94: "9.9 ms", 41.2: "41 ms", 1500: "1.5 s"} {
		if got := meshmap.Milliseconds(&ms); got != want {
			t.Errorf("Milliseconds(%v) = %s, want %s", ms, got, want)
		}
	}
}

func TestEveryCauseHasText(t *testing.T) {
	for _, cause := range federation.Causes() {
		if meshmap.CauseText(cause) == string(cause) {
			t.Errorf("the cause %s has no text", cause)
		}
	}
}

func pointAt(minute int, ms float64) federation.LatencyPoint {
	at := noon.Add(time.Duration(minute) * time.Minute)
	return federation.LatencyPoint{At: at, MedianMs: &ms, MaxMs: &ms, Echoes: 60}
}

func TestChartHasGapWithoutMeasurements(t *testing.T) {
	svg := meshmap.Chart(federation.LatencyHistory{
		From: noon, To: noon.Add(time.Hour), StepMinutes: 1,
		Points: []federation.LatencyPoint{pointAt(1, 3), pointAt(2, 3), pointAt(30, 3)},
	}, nil, "Latency of <b>")
	checkXML(t, svg)
	_, line, _ := strings.Cut(svg, `class="median" d="`)
	line, _, _ = strings.Cut(line, `"`)
	if strings.Count(line, "M") != 2 {
		t.Errorf("got the line %s, want two parts", line)
	}
	checkXML(t, meshmap.Chart(federation.LatencyHistory{From: noon, To: noon}, nil, ""))
}

func TestChartContinuesAfterShortDowntime(t *testing.T) {
	at := func(minute int) time.Time { return noon.Add(time.Duration(minute) * time.Minute) }
	h := federation.LatencyHistory{From: noon, To: at(30), StepMinutes: 10,
		Points: []federation.LatencyPoint{pointAt(0, 4), pointAt(10, 4), pointAt(20, 4)}}
	svg := meshmap.Chart(h, []meshmap.Period{
		{From: noon, To: at(12), Status: federation.Healthy}, {From: at(12), To: at(15), Status: federation.Down},
		{From: at(15), To: at(30), Status: federation.Healthy},
	}, "")
	if want := `class="median" d="M0 0L3333.33 0L4000 0M5000 0L6666.67 0L10000 0"`; !strings.Contains(svg, want) {
		t.Errorf("the chart does not contain %s: %s", want, svg)
	}
}

func TestChartBeginsWithFirstMeasurement(t *testing.T) {
	h := federation.LatencyHistory{From: noon.Add(-23 * time.Hour), To: noon.Add(time.Hour), StepMinutes: 6}
	for i := range 10 {
		h.Points = append(h.Points, pointAt(6*i, 3))
	}
	periods := []meshmap.Period{
		{From: h.From, To: noon.Add(30 * time.Minute), Status: federation.Healthy},
		{From: noon.Add(30 * time.Minute), To: h.To, Status: federation.Down},
	}
	svg := meshmap.Chart(h, periods, "")
	checkXML(t, svg)
	for _, want := range []string{`class="median" d="M0 `, `<rect class="gone" x="50%" y="26" width="50%"`, "Down since 12:30", ">12:10<", `x="50%">✕`} {
		if !strings.Contains(svg, want) {
			t.Errorf("the chart does not contain %s: %s", want, svg)
		}
	}
}

func TestPeriodsIgnoreChangesOfCause(t *testing.T) {
	at := func(minute int) time.Time { return noon.Add(time.Duration(minute) * time.Minute) }
	history := federation.NewHistory("l", noon, at(60), federation.Healthy, []federation.Transition{
		{From: "healthy", To: "down", At: at(30)}, {From: "down", To: "down", At: at(40)}, {From: "down", To: "healthy", At: at(45)},
	})
	want := []meshmap.Period{
		{From: noon, To: at(30), Status: federation.Healthy}, {From: at(30), To: at(45), Status: federation.Down},
		{From: at(45), To: at(60), Status: federation.Healthy},
	}
	if diff := cmp.Diff(want, meshmap.Periods(history, federation.Healthy)); diff != "" {
		t.Errorf("periods (-want +got):\n%s", diff)
	}
}

func TestLatencyRowsSummariseLongHistory(t *testing.T) {
	h := federation.LatencyHistory{From: noon, To: noon.Add(24 * time.Hour), StepMinutes: 6}
	for i := range 240 {
		p := pointAt(6*i, float64(10+i%10))
		p.Lost = 6
		h.Points = append(h.Points, p)
	}
	rows, step := meshmap.LatencyRows(h)
	if step != time.Hour || len(rows) != 24 || *rows[0].Median != 14.5 || *rows[0].Slowest != 19 || rows[0].Loss != 0.1 {
		t.Errorf("got %d rows of %v, the first %+v", len(rows), step, rows[0])
	}
}

func TestLimitedMapKeepsLocalSiteAndWorstLinks(t *testing.T) {
	const local federation.SiteID = "site-040" // not among the first by ID
	whole := mesh(50)
	whole.SiteID, whole.Links = local, nil
	for _, s := range whole.Sites {
		if s.ID == local {
			continue
		}
		l := federation.NewLink(local, s.ID, noon)
		switch s.ID {
		case "site-030":
			l.Status = federation.LinkDegraded
		case "site-020":
			l.Status = federation.Down
		case "site-049": // according to the peer only
			l.PeerView = &federation.LinkView{Peer: local, Status: federation.Down}
		}
		whole.Links = append(whole.Links, l)
	}
	before := slices.Clone(whole.Sites)
	limited := meshmap.Limit(whole, 6)
	var kept []federation.SiteID
	for _, s := range limited.Sites {
		kept = append(kept, s.ID)
	}
	want := []federation.SiteID{local, "site-020", "site-049", "site-030", "site-000", "site-001"}
	if !slices.Equal(kept, want) {
		t.Errorf("kept %v, want %v", kept, want)
	}
	if len(limited.Links) != 5 {
		t.Errorf("kept %d links, want 5", len(limited.Links))
	}
	for _, l := range limited.Links {
		if !slices.Contains(kept, l.Peer(local)) {
			t.Errorf("kept %s without its site", l.ID)
		}
	}
	if diff := cmp.Diff(before, whole.Sites); diff != "" {
		t.Errorf("the original changed (-before +after):\n%s", diff)
	}
	if diff := cmp.Diff(whole, meshmap.Limit(whole, 50)); diff != "" {
		t.Errorf("a topology within the limit changed (-before +after):\n%s", diff)
	}
}
