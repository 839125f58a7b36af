//go:build linux

package released_test

import (
	"crypto/rand"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// asksToClose raises an alert at a peer, and closes it at s with a case. It returns the ID of the alert when the peer
// has stored the request as a note.
func (s *site) asksToClose(t *testing.T, peer *site) string {
	t.Helper()
	ctx, n := t.Context(), federation.NewAlert{Title: rand.Text(), Severity: federation.High, Source: "edr"}
	raised := must(peer.api.RaiseRecord(ctx, n))(t)
	var found []federation.Alert
	natstest.Within(t, sitetest.Timeout, "the alert of the peer arrives", func() bool {
		found = must(s.api.QueryAlerts(ctx, ask.QueryRequest{Query: "title:" + n.Title}))(t).Items
		return len(found) == 1
	})
	id := must(s.api.OpenCase(ctx, ask.NewCase{Title: "Worm", Alerts: []string{found[0].ID}}))(t).ID
	must(s.api.AppendToCase(ctx, id, ask.CaseInput{
		Kind: federation.EntryChanged, Change: &federation.ChangedBody{Closed: new(true)}, CloseAlerts: true,
		CloseAtOrigins: true,
	}))(t)
	natstest.Within(t, sitetest.Timeout, "the peer has the note", func() bool {
		return slices.ContainsFunc(must(peer.api.Timeline(ctx, raised.Alert.ID))(t).Items, func(e ask.TimelineEntry) bool {
			return e.Kind == federation.EntryNote && e.SignatureVerified
		})
	})
	return raised.Alert.ID
}

// checkClosingBy checks whether a peer can close an alert of s, and that doctor says the same. The log of s must have
// the level info.
func (s *site) checkClosingBy(t *testing.T, peer *site, want bool) {
	t.Helper()
	id := peer.asksToClose(t, s)
	ignored, closed := regexp.MustCompile("request to close an alert ignored.*"+id), false
	natstest.Within(t, sitetest.Timeout, s.id+" has decided about the request", func() bool {
		closed = must(s.api.Alert(t.Context(), id))(t).Status != federation.New
		return closed || ignored.MatchString(s.functions.Log(t))
	})
	if closed != want {
		t.Errorf("%s has closed its alert for %s: %t, want %t", s.id, peer.id, closed, want)
	}
	note := "Only a cover, the owner of an alert, and a site that was offered its case"
	if want {
		note = "Each peer may close"
	}
	out, err := sitetest.Try(t, s.env, currentBinary(t), "doctor", "--json", "--dir", s.dir)
	if !strings.Contains(string(out), note) {
		t.Errorf("%s: doctor printed %s with the error %v, want %q", s.id, out, err, note)
	}
}
