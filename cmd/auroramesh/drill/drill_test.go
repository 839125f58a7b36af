package drill

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/app/demo"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/testlog"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/drillreport"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestMain(m *testing.M) { os.Exit(natstest.Main(m)) }

// newOptions returns options for a short drill that starts its own sites. Tests that check its report must not be
// parallel: several meshes under the race detector leave a site no time to accept an alert during the fault.
func newOptions(t *testing.T) Options {
	return Options{
		Fault: "cut", For: 2 * time.Second, Rate: 10, Timeout: natstest.Limit, Version: "0.0.1",
		Log: testlog.Logger(t, "sites"), Progress: func(phase string) { t.Log(phase) },
	}
}

// onFault returns a progress function that calls f when the link is broken.
func onFault(f func()) func(string) {
	return func(phase string) {
		if strings.Contains(phase, " broken (") {
			f()
		}
	}
}

func TestDrillFindsNoLossWhenLinkIsCut(t *testing.T) {
	natstest.Long(t)
	r, err := Run(t.Context(), newOptions(t))
	if err != nil {
		t.Fatal(err)
	}
	if err := r.Verdict(); err != nil || !r.Converged {
		t.Errorf("%v: %+v", err, r)
	}
	if len(r.Directions) != 2 || r.Directions[0].From != r.Directions[1].To || r.Directions[0].To != r.Directions[1].From {
		t.Fatalf("got the directions %+v", r.Directions)
	}
	for _, d := range r.Directions {
		if d.DuringFault == 0 || d.Accepted <= d.DuringFault || d.Stored != d.Accepted || d.Foreign != 0 ||
			d.CaughtUpSeconds == nil {
			t.Errorf("got %+v", d)
		}
	}
	for _, d := range r.Detections {
		if d.Seconds != nil && (*d.Seconds <= 0 || d.Status == federation.Healthy || d.Cause == "") {
			t.Errorf("got %+v", d)
		}
	}
	if r.FaultSeconds() < 2 {
		t.Errorf("the fault lasted %g s", r.FaultSeconds())
	}
}

func TestDrillStopsWhenContextEnds(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	o := newOptions(t)
	o.For, o.Progress = time.Hour, onFault(cancel)
	if _, err := Run(ctx, o); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}

func TestInvalidOptionsAreRejected(t *testing.T) {
	_, err := Run(t.Context(), Options{Fault: "fire", For: time.Millisecond, Timeout: 2 * time.Hour, Sites: 1})
	if !fault.Is(err, fault.Invalid) {
		t.Fatalf("got %v", err)
	}
	for _, name := range []string{"fault", "for", "rate", "timeout", "sites"} {
		if !strings.Contains(err.Error(), "invalid "+name+" ") {
			t.Errorf("%q does not name %s", err, name)
		}
	}
}

func TestOptionsWithTooManyAlertsAreRejected(t *testing.T) {
	o := newOptions(t)
	o.Rate, o.For = 100, time.Hour
	if err := o.Validate(); !fault.Is(err, fault.Invalid) || !strings.Contains(err.Error(), "use at most 27 with a fault of 1h0m0s") {
		t.Errorf("got %v", err)
	}
	o.For = 15 * time.Minute
	if err := o.Validate(); err != nil {
		t.Error(err)
	}
}

// startDemo starts three sites and returns them with a client for the control of their proxies.
func startDemo(t *testing.T) (*demo.Demo, *linkproxy.Client) {
	t.Helper()
	d, err := demo.Start(t.Context(), demo.Options{
		Sites: 3, Version: "0.0.1", Log: testlog.Logger(t, "sites"), Lines: true,
		Configure: func(_ int, s *settings.Settings) { s.HeartbeatSeconds, s.DegradedSeconds, s.DownSeconds = 1, 3, 6 },
	})
	if err != nil {
		t.Fatal(err)
	}
	control, err := d.Lines.Serve("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), natstest.Limit)
		defer cancel()
		if err := errors.Join(control.Close(), d.Stop(ctx)); err != nil {
			t.Errorf("stopping the demo: %v", err)
		}
	})
	client, err := linkproxy.NewClient(control.URL)
	if err != nil {
		t.Fatal(err)
	}
	return d, client
}

// runningOptions returns options for a drill of running sites.
func runningOptions(t *testing.T, d *demo.Demo, lines Lines) Options {
	o := newOptions(t)
	o.Control = lines
	for _, s := range d.Sites {
		o.APIs = append(o.APIs, s.API)
	}
	return o
}

func TestDrillOfRunningSitesCutsChosenLinkAndFindsNoLoss(t *testing.T) {
	natstest.Long(t)
	d, lines := startDemo(t)
	api, err := apiclient.New(d.Sites[0].API)
	if err != nil {
		t.Fatal(err)
	}
	unrelated := federation.NewAlert{Title: "not part of the drill", Severity: federation.Critical, Source: "test"}
	if _, _, _, err := api.Raise(t.Context(), unrelated); err != nil {
		t.Fatal(err)
	}
	o := runningOptions(t, d, lines)
	o.Link = "link-site-c-site-a"
	var during []linkproxy.Line
	o.Progress = onFault(func() {
		all, err := lines.Lines(t.Context())
		if err != nil {
			t.Error(err)
		}
		during = all.Lines
	})
	r, err := Run(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	if len(during) != 2 || during[0].Mode != "pass" || during[1].Link != "link-site-a-site-c" || during[1].Mode != "cut" ||
		during[1].HealsAt == nil {
		t.Errorf("during the fault the proxies were %+v", during)
	}
	if err := r.Verdict(); err != nil || !r.Converged || !r.Running || r.Link != "link-site-a-site-c" ||
		r.Meanwhile == 0 || r.Raised <= r.Meanwhile || r.ConvergedSeconds == nil {
		t.Errorf("%v: %+v", err, r)
	}
	if len(r.Directions) != 6 || len(r.Detections) != 2 || r.Detections[0].Site != "site-a" ||
		r.Detections[1].Site != "site-c" {
		t.Errorf("got %+v", r)
	}
	for _, dir := range r.Directions {
		if dir.Stored != dir.Accepted || dir.Accepted == 0 {
			t.Errorf("got %+v", dir)
		}
	}
	checkSavedReports(t, d, r)
	left, err := api.Alerts(t.Context(), ask.AlertFilter{Source: "drill"})
	if err != nil || left.Total != r.Directions[0].Accepted ||
		!strings.HasPrefix(left.Items[0].Title, "drill "+r.Run+": ") {
		t.Errorf("the site has %d alerts of the drill, %v", left.Total, err)
	}
	if summary := strings.Join(r.Summary(), "\n"); !strings.Contains(summary, r.Run) {
		t.Errorf("the summary does not name the run: %s", summary)
	}
	if all, err := lines.Lines(t.Context()); err != nil || all.Lines[1].Mode != "pass" {
		t.Errorf("after the drill the proxies are %+v, %v", all, err)
	}
}

// checkSavedReports expects that each site has saved the report and nothing else.
func checkSavedReports(t *testing.T, d *demo.Demo, want drillreport.Report) {
	t.Helper()
	for _, s := range d.Sites {
		api, err := apiclient.New(s.API)
		if err != nil {
			t.Fatal(err)
		}
		saved, err := api.Drills(t.Context())
		if err != nil || len(saved.Items) != 1 || saved.Items[0].Run != want.Run || saved.Items[0].Raised != want.Raised ||
			saved.Items[0].Verdict() != nil {
			t.Errorf("%s has saved %+v, %v", s.ID().ID, saved, err)
		}
	}
}

// withoutRepair is a control that never repairs a link: it ignores requests to do so, and removes the time after which
// the proxy repairs the link itself.
type withoutRepair struct{ *linkproxy.Client }

func (w withoutRepair) Set(ctx context.Context, link string, o linkproxy.Setting) (linkproxy.Line, error) {
	if o.Mode == linkproxy.LinePass {
		return linkproxy.Line{}, nil
	}
	o.Seconds = 0
	return w.Client.Set(ctx, link, o)
}

func TestDrillReportsAlertsThatDidNotArrive(t *testing.T) {
	natstest.Long(t)
	d, lines := startDemo(t)
	o := runningOptions(t, d, withoutRepair{lines})
	o.For, o.Timeout = time.Second, time.Second
	r, err := Run(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	if err := r.Verdict(); r.Converged || err == nil || !r.Waiting {
		t.Errorf("%v: %+v", err, r)
	}
}

func TestInterruptedDrillRepairsLink(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	d, lines := startDemo(t)
	ctx, cancel := context.WithCancel(t.Context())
	o := runningOptions(t, d, lines)
	o.For, o.Rate, o.Progress = time.Hour, 1, onFault(cancel)
	if _, err := Run(ctx, o); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
	all, err := lines.Lines(t.Context())
	if err != nil || all.Lines[0].Mode != "pass" || all.Lines[0].HealsAt != nil {
		t.Errorf("the proxies are %+v, %v", all, err)
	}
}

func TestSelectLineFindsProxyOfLink(t *testing.T) {
	three, two := []federation.SiteID{"a", "b", "c"}, []federation.SiteID{"a", "b"}
	demoLines := []string{"link-a-b", "link-a-c"}
	for _, c := range []struct {
		link             string
		lines            []string
		sites            []federation.SiteID
		wantLine, wantID string // empty if the link is rejected
	}{
		{"", demoLines, three, "link-a-b", "link-a-b"},
		{"link-a-c", demoLines, three, "link-a-c", "link-a-c"},
		{"link-c-a", demoLines, three, "link-a-c", "link-a-c"},
		{"link-b-c", demoLines, three, "", ""},
		{"x", demoLines, three, "", ""},
		{"", []string{"line"}, two, "line", "link-a-b"},
		{"link-b-a", []string{"line"}, two, "line", "link-a-b"},
		{"", []string{"line"}, three, "", ""},
		{"link-b-c", []string{"line"}, three, "line", "link-b-c"},
		{"x", []string{"line"}, two, "", ""},
		{"", nil, two, "", ""},
	} {
		var lines []linkproxy.Line
		for _, l := range c.lines {
			lines = append(lines, linkproxy.Line{Link: l})
		}
		line, id, err := selectLine(c.link, lines, c.sites)
		if line != c.wantLine || id != c.wantID || (err != nil) != (c.wantLine == "") {
			t.Errorf("%q of %v at %v: got %q, %q, %v", c.link, c.lines, c.sites, line, id, err)
		}
	}
}
