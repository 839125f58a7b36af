package e2e_test

import (
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// setLineOfSiteB changes the line between site-a and site-b, and waits until both show the status.
func (m mesh) setLineOfSiteB(t *testing.T, mode linkproxy.Mode, status federation.LinkStatus) {
	t.Helper()
	m.Sites[1].Line.Set(mode)
	natstest.Eventually(t, "the link is "+string(status), func() bool {
		return m.topology(t, 0).Links[0].Status == status && m.topology(t, 1).Links[0].Status == status
	})
}

// printsAtSiteA fails the test unless a command at site-a prints the text.
func (m mesh) printsAtSiteA(t *testing.T, text string, args ...string) {
	t.Helper()
	if out := command(t, append(args, "--api-base", m.Sites[0].API)...); !strings.Contains(out, text) {
		t.Errorf("%v does not print %q:\n%s", args, text, out)
	}
}

func TestCaseOfUnreachableOwnerIsTakenOverAfterConfirmation(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	ctx, m := t.Context(), start(t, meshtest.Options{})
	var c federation.Case
	natstest.Eventually(t, "site-b opens a case", func() bool {
		var err error
		c, err = m.api[1].OpenCase(ctx, ask.NewCase{Title: "Beacons", Sites: []federation.SiteID{"site-a"}})
		return err == nil
	})
	natstest.Eventually(t, "site-a participates", func() bool {
		got, err := m.api[0].Case(ctx, c.ID)
		return err == nil && got.Participates("site-a")
	})
	_, err := m.api[0].AppendToCase(ctx, c.ID, ask.CaseInput{Kind: federation.EntryTakenOver, Confirm: true})
	if !fault.Is(err, fault.Conflict) {
		t.Fatalf("taking over from a reachable owner: %v", err)
	}

	m.setLineOfSiteB(t, linkproxy.Cut, federation.Down)
	code, out := run(t, nil, "cases", "take-over", c.ID, "--api-base", m.Sites[0].API).finish(t)
	if code == 0 || !strings.Contains(out, "confirm it with --yes") {
		t.Fatalf("without a confirmation, the command ends with %d: %s", code, out)
	}
	m.printsAtSiteA(t, "site-a owns the case", "cases", "take-over", c.ID, "--yes")
	m.printsAtSiteA(t, "from site-b (pending at site-b)", "cases", "show", c.ID)
	command(t, "cases", "note", c.ID, "written alone", "--api-base", m.Sites[1].API)
	command(t, "cases", "close", c.ID, "--api-base", m.Sites[1].API)

	m.setLineOfSiteB(t, linkproxy.Pass, federation.Healthy)
	for i, api := range m.api {
		var got ask.CaseDocument
		natstest.Eventually(t, "the site has all entries", func() bool {
			got, err = api.Case(ctx, c.ID)
			return err == nil && len(got.Entries) == 5
		})
		if got.Owner != "site-a" || !got.Closed || !got.Participates("site-b") {
			t.Errorf("site %d has %+v", i, got.Case)
		}
	}
	reopen := ask.CaseInput{Kind: federation.EntryChanged, Change: &federation.ChangedBody{Closed: new(false)}}
	if _, err := m.api[1].AppendToCase(ctx, c.ID, reopen); !fault.Is(err, fault.Conflict) {
		t.Errorf("reopening at the former owner: %v", err)
	}
	if got, err := m.api[0].AppendToCase(ctx, c.ID, reopen); err != nil || got.Closed {
		t.Errorf("reopening at the new owner: %+v, %v", got, err)
	}
}

func TestCommandsSayWhatUnreachableOriginLacks(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	ctx, m := t.Context(), start(t, meshtest.Options{})
	m.bothSee(t, federation.Healthy, "")
	_, err := m.api[1].RaiseRecord(ctx, federation.NewAlert{Title: "Beacon", Source: "edr", Severity: federation.High})
	if err != nil {
		t.Fatal(err)
	}
	var id string
	natstest.Eventually(t, "site-a has the alert", func() bool {
		page, err := m.api[0].Alerts(ctx, ask.AlertFilter{})
		for _, a := range page.Items {
			id = a.ID
		}
		return err == nil && id != ""
	})

	m.setLineOfSiteB(t, linkproxy.Cut, federation.Down)
	m.printsAtSiteA(t, "site-b, which raised the alert, is unreachable since", "alerts", "show", id)
	m.printsAtSiteA(t, "pending at site-b", "alerts", "note", id, "do not reboot")
	m.printsAtSiteA(t, "reach no other site", "alerts", "assign", id, "--to", "ana")
	m.printsAtSiteA(t, "private", "alerts", "note", id, "private", "--this-site-only")
	m.printsAtSiteA(t, "do not reboot (pending at site-b)", "alerts", "timeline", id)
	m.printsAtSiteA(t, "private (this site only)\n", "alerts", "timeline", id)
	m.printsAtSiteA(t, "site-b is unreachable since", "deliveries")

	m.setLineOfSiteB(t, linkproxy.Pass, federation.Healthy)
	natstest.Eventually(t, "nothing is pending", func() bool {
		got, err := m.api[0].Timeline(ctx, id)
		return err == nil && !got.PendingUnknown && got.OriginAway == nil && got.Items[0].PendingAt == nil
	})
}
