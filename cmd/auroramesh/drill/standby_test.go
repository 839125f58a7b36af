package drill

import (
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/drillreport"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestDrillFindsNoLossWhenHubIsKilled(t *testing.T) {
	natstest.Long(t)
	o := newOptions(t)
	o.Standby, o.Sites, o.Fault = true, 3, "kill-standby"
	r, err := Run(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	if err := r.Verdict(); err != nil || r.Killed != "site-b" || len(r.Directions) != 6 {
		t.Errorf("%v: %+v", err, r)
	}
	for _, d := range r.Directions {
		if (d.From == r.Killed) != (d.DuringFault == 0) || d.To == r.Killed && d.CaughtUpSeconds == nil {
			t.Errorf("got %+v", d)
		}
	}
}

func TestDrillFailsIfOneDirectionWaitsForKilledHub(t *testing.T) {
	t.Parallel()
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	r := run{killedAt: at(1), sites: []*site{{id: "site-a"}, {id: "site-b"}, {id: "site-c"}}}
	raised := func(title string, second int64) federation.Alert {
		return federation.Alert{Title: title, CreatedAt: at(second)}
	}
	received := func(title string, second int64) federation.Alert {
		return federation.Alert{Title: title, Origin: &federation.Origin{ReceivedAt: at(second)}}
	}
	for arrival, want := range map[int64]string{5: "alerts again after 4.00 s", 17: "exchanged no alerts"} {
		report := drillreport.Report{Killed: "site-a", FaultAt: at(1), HealedAt: at(16), Converged: true}
		report.FailoverSeconds = r.failoverSeconds(&report, [][]federation.Alert{nil,
			{raised("earlier", 0), raised("of b", 2), received("of c", 3)},
			{received("earlier", 2), raised("of c", 2), received("of b", arrival)},
		})
		summary, err := strings.Join(report.Summary(), ". "), report.Verdict()
		if !strings.Contains(summary, want) || (err != nil) != (arrival > 16) {
			t.Errorf("arrival at %d s: got %q and the verdict %v, want %q", arrival, summary, err, want)
		}
	}
}

func TestValidateRejectsOptionsThatDoNotFitStandby(t *testing.T) {
	t.Parallel()
	for field, change := range map[string]func(*Options){
		"fault":   func(o *Options) { o.Standby = false },
		"link":    func(o *Options) { o.Link = "link-site-a-site-c" },
		"sites":   func(o *Options) { o.Sites = 2 },
		"standby": func(o *Options) { o.Control = linkproxy.NewControl() },
	} {
		o := newOptions(t)
		o.Standby, o.Fault = true, "kill-primary"
		change(&o)
		if err := o.Validate(); err == nil || !strings.Contains(err.Error(), "invalid "+field) {
			t.Errorf("got %v, want an invalid %s", err, field)
		}
	}
}
