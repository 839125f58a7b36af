package alertsink

import (
	"bytes"
	"context"
	"encoding/json"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/internal/mesh/lostsite"
	"github.com/auroramesh/auroramesh/internal/sharing/audience"
	"github.com/auroramesh/auroramesh/internal/store/logsync"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

func TestLateAlertNeedsSignatureAndAudience(t *testing.T) {
	t.Parallel()
	const own, hub, origin federation.SiteID = "oslo", "frankfurt", "madrid"
	ctx, st, now := t.Context(), storetest.Open(t), time.Now()
	bus := natstest.Bus(t, natstest.Start(t, own), own, "alertsink")
	natstest.Run(t, bus, New(st, bus, prometheus.NewRegistry(), slog.New(slog.DiscardHandler), time.Now))
	statement, err := audience.Statement{Number: 1, Rules: 5, Peers: map[federation.SiteID]int64{own: 5, hub: 1}}.Entry(origin)
	if err == nil {
		_, err = st.StoreEntries(ctx, own, hub, 0, logsync.EntriesPage{Statements: []federation.Entry{statement}}, now, nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	// send lets the hub replace a text in a message after it was signed.
	send := func(signer federation.SiteID, admitted *federation.AlertAudience, old, replacement string) error {
		alert := federation.NewAlert{Title: "Ransomware", Severity: federation.High, Source: "edr"}.Alert("1", now)
		shared := federation.Share(alert, federation.Identity{ID: origin})
		shared.Audience = admitted
		payload, err := json.Marshal(shared)
		if err != nil {
			t.Fatal(err)
		}
		signed := function.SignMessage(natstest.Key(t, signer), origin, subject.Alert(federation.High), payload)
		m := audience.Message{
			Payload: bytes.Replace(payload, []byte(old), []byte(replacement), 1),
			Proof:   federation.Proof{Site: origin, Subject: signed.Subject, Headers: map[string]string{}},
		}
		for name := range signed.Header {
			m.Proof.Headers[name] = signed.Header.Get(name)
		}
		ctx, cancel := context.WithTimeout(ctx, natstest.Limit)
		defer cancel()
		_, err = function.Ask(ctx, bus, own, lostsite.Receive, lostsite.Delivery{Origin: origin, From: hub, Messages: []audience.Message{m}})
		return err
	}
	all, others := &federation.AlertAudience{Rules: 5}, &federation.AlertAudience{Rules: 5, Except: []federation.SiteID{own}}
	if err := send(origin, all, "", ""); err == nil || !strings.Contains(err.Error(), "no key is pinned for madrid") {
		t.Errorf("without a pinned key: got %v", err)
	}
	if _, err := st.PinKey(ctx, own, origin, natstest.Key(t, origin).Key(), now); err != nil {
		t.Fatal(err)
	}
	for name, err := range map[string]error{
		"changed title":    send(origin, all, "Ransomware", "Harmless"),
		"changed audience": send(origin, others, "oslo", "rome"),
		"key of the hub":   send(hub, all, "", ""),
		"excluded site":    send(origin, others, "", ""),
		"void audience":    send(origin, &federation.AlertAudience{Rules: 4}, "", ""),
		"no audience":      send(origin, nil, "", ""),
	} {
		if !fault.Is(err, fault.Forbidden) {
			t.Errorf("%s: got %v, want a rejection", name, err)
		}
	}
	if _, err := st.AlertByOrigin(ctx, origin, "1"); !fault.Is(err, fault.NotFound) {
		t.Fatalf("after the rejections: got %v, want no alert", err)
	}
	if err := send(origin, all, "", ""); err != nil {
		t.Fatal(err)
	}
	if a, err := st.AlertByOrigin(ctx, origin, "1"); err != nil || a.Title != "Ransomware" {
		t.Errorf("the stored alert has the title %q (%v)", a.Title, err)
	}
}
