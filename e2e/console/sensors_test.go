package console_test

import (
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/testkit/browsertest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestNameOfSourceInRuleGetsWarningWithItsSensor(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	const advice = `is the name of a source, and matches no sensor. Did you mean "suricata"?`
	dir := folder(t, map[string]string{
		"eve.json":     `{"title":"Beacon","severity":"critical","source":"suricata"}` + "\n",
		"sources.yaml": "sources: [{name: ids, file: eve.json}]",
		"notify.yaml":  "targets: {chat: {kind: slack, url: 'http://127.0.0.1:1/', alerts: {sources: [ids]}}}",
	})
	s := startWith(t, func(i int, s *settings.Settings) {
		if i == 0 {
			s.SourcesFile, s.NotifyFile = filepath.Join(dir, "sources.yaml"), filepath.Join(dir, "notify.yaml")
		}
	})
	base := s.Sites[0].API
	response, err := http.Post(base+"/api/v1/ingest", "application/json",
		strings.NewReader(`{"title":"Dropper","severity":"low","source":"edr"}`))
	if err != nil {
		t.Fatal(err)
	}
	response.Body.Close()
	p := s.browser.Open(t, base+"/sources", browsertest.Desk)
	p.Await("the file has its sensor", hasText(`[data-source="ids"]`, "last alert: suricata"))
	p.Await("the sender has its sensor", hasText(`[data-source="http:local"]`, "last alert: edr"))
	p.Close()

	p = s.browser.Open(t, base+"/settings/sharing/site-b/outbound", browsertest.Desk)
	p.Click(`[name=except_sources][value=edr]`)
	p.Click("#except_sources")
	p.Keys("ids")
	p.Click("[name=preview]")
	p.Await("the preview warns", hasText("#preview", advice))
	p.Await("saving needs a confirmation", `!document.querySelector('#preview form').checkValidity()`)
	checkLook(t, p, "gate-unknown-sensor")
	p.Click("#keep-unknown")
	p.Click("#preview button")
	p.Await("the list keeps the warning", `location.pathname === '/settings/sharing' && `+hasText("main", advice))
	checkLook(t, p, "gates-unknown-sensor")
	p.Close()
	gate, err := s.a.UpdateGate(t.Context(), ask.GateOf{Peer: "site-b", Direction: federation.Outbound},
		federation.GatePatch{MinSeverity: new(federation.Low)})
	if err != nil || !slices.Equal(gate.ExceptSources, []string{"edr", "ids"}) ||
		!slices.Equal(gate.Warnings, []string{`"ids" ` + advice}) {
		t.Errorf("the gate is %+v, %v", gate, err)
	}

	p = s.browser.Open(t, base+"/mutes/new?use=source&source=ids", browsertest.Desk)
	p.Await("the form of a mute rule warns", hasText("#unknown-sensor", advice))
	p.Await("it offers the sensors", `document.querySelector('#source-choices').textContent.includes('suricata')`)
	p.Close()
	rule, err := s.a.AddMuteRule(t.Context(),
		federation.NewMuteRule{Source: "ids", Reason: "noise", Until: time.Now().Add(time.Hour)})
	if err != nil || rule.Warning != `"ids" `+advice {
		t.Errorf("the mute rule is %+v, %v", rule, err)
	}

	p = s.browser.Open(t, base+"/policy", browsertest.Desk)
	p.Await("the stored rule keeps the warning", hasText("#mutes", advice))
	p.Close()
	preview, err := s.a.PreviewSharing(t.Context(),
		federation.NewAlert{Title: "Beacon", Severity: federation.High, Source: "ids"})
	if err != nil || !slices.Equal(preview.Warnings, gate.Warnings) {
		t.Errorf("the preview is %+v, %v", preview, err)
	}

	p = s.browser.Open(t, base+"/settings/notifications", browsertest.Desk)
	p.Await("the targets have a warning", hasText("main", "targets.chat.alerts.sources "+advice))
	p.Await("the page lists the sensors", hasText("#sensors", "edr"))
}
