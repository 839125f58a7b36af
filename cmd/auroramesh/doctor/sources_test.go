package doctor

import (
	"context"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

func TestSourcesAreReportedIfSiteHasThem(t *testing.T) {
	server := natstest.Start(t, "site-a")
	p := &probe{bus: natstest.Bus(t, server, "site-a", "doctor")}
	p.Settings.SiteID = "site-a"
	if findings := sources(t.Context(), p); len(findings) != 0 {
		t.Errorf("without sources and their function: %v", findings)
	}
	p.Settings.SourcesFile = "sources.yaml"
	if findings := sources(t.Context(), p); len(findings) != 1 || !strings.Contains(findings[0].Problem, "sources does not answer") {
		t.Errorf("without their function: %v", findings)
	}
	natstest.Run(t, natstest.Bus(t, server, "site-a", ask.Sources), function.Function{
		Name: ask.Sources, Description: "Lists sources.",
		Triggers: []function.Trigger{function.Reply(ask.ListSources, func(context.Context, ask.SourcesQuery) (ask.SourceList, error) {
			return ask.SourceList{Items: []federation.SourceStatus{
				{Name: "ids", State: federation.SourceOK}, {Name: "http:local", State: federation.SourceRejecting},
				{Name: "fw", State: federation.SourceSilent, Problem: "no record"},
			}}, nil
		})},
	})
	natstest.Eventually(t, "only the silent source is reported", func() bool {
		findings := sources(t.Context(), p)
		return len(findings) == 1 && findings[0].Problem == "the source fw is silent: no record"
	})
}
