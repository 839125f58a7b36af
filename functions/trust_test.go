package functions_test

import (
	"log/slog"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/auroramesh/auroramesh/functions/trust"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/identity"
)

// trustSite is a site that runs trust. It has pinned its own key and the first key that it saw from the peer, an hour ago.
type trustSite struct {
	*testing.T
	store    *store.Store
	bus      *function.Bus
	own      federation.TrustedKey
	firstKey federation.TrustedKey // of the peer
}

func startTrust(t *testing.T) trustSite {
	t.Helper()
	t.Parallel()
	server := natstest.Start(t, own)
	s := trustSite{T: t, store: storetest.Open(t), bus: natstest.Bus(t, server, own, "test")}
	seen := noon.Add(-time.Hour)
	s.own = federation.TrustedKey{Site: own, Local: true, Key: natstest.Key(t, own).Key(),
		PinnedBy: federation.FirstSeen, PinnedAt: seen}
	s.firstKey = federation.TrustedKey{Site: peer, Key: natstest.Key(t, peer).Key(),
		PinnedBy: federation.FirstSeen, PinnedAt: seen}
	keys := map[federation.SiteID]string{own: s.own.Key, peer: s.firstKey.Key}
	if _, err := s.store.PinFirstSeen(t.Context(), keys, seen); err != nil {
		t.Fatal(err)
	}
	bus := natstest.Bus(t, server, own, "trust")
	natstest.Run(t, bus, trust.New("", s.store, bus, slog.New(slog.DiscardHandler), func() time.Time { return noon }))
	return s
}

func (s trustSite) client() *function.Bus { return s.bus }

// pinned reports an error unless exactly these keys are pinned.
func (s trustSite) pinned(when string, want ...federation.TrustedKey) {
	s.Helper()
	got, err := request(s, ask.TrustedKeys, ask.None{})
	if diff := cmp.Diff(ask.TrustOverview{SiteID: own, Keys: want}, got); err != nil || diff != "" {
		s.Errorf("keys %s: %v (-want +got):\n%s", when, err, diff)
	}
}

func pinRequest(site federation.SiteID, key string) ask.KeyOf {
	return ask.KeyOf{TrustOf: ask.TrustOf{Site: site}, KeySetting: ask.KeySetting{Key: key}}
}

func TestPinReplacesKeyAndClearsRejection(t *testing.T) {
	s := startTrust(t)
	newKey := natstest.Key(t, "another key of site-b").Key()
	rejection := federation.KeyRefusal{Reason: string(identity.WrongKey), Key: newKey, At: noon.Add(-time.Minute)}
	if err := s.store.RecordKeyRejection(t.Context(), own, peer, rejection); err != nil {
		t.Fatal(err)
	}
	rejected := s.firstKey
	rejected.Refused = &rejection
	s.pinned("after a rejection", s.own, rejected)

	want := federation.TrustedKey{Site: peer, Key: newKey, PinnedBy: federation.Administrator, PinnedAt: noon}
	got, err := request(s, ask.PinKey, pinRequest(peer, newKey))
	if diff := cmp.Diff(want, got); err != nil || diff != "" {
		t.Errorf("response: %v (-want +got):\n%s", err, diff)
	}
	want.FormerKeys = []string{s.firstKey.Key}
	s.pinned("after pinning", s.own, want)
}

func TestUnpinDeletesTheKey(t *testing.T) {
	s := startTrust(t)
	got, err := request(s, ask.UnpinKey, ask.TrustOf{Site: peer})
	if diff := cmp.Diff(s.firstKey, got); err != nil || diff != "" {
		t.Errorf("response: %v (-want +got):\n%s", err, diff)
	}
	s.pinned("after unpinning", s.own)
	if _, err := request(s, ask.UnpinKey, ask.TrustOf{Site: peer}); !fault.Is(err, fault.NotFound) {
		t.Errorf("without a pinned key: got the error %v, want %s", err, fault.NotFound)
	}
}

func TestInvalidRequestsChangeNothing(t *testing.T) {
	s := startTrust(t)
	for name, r := range map[string]ask.KeyOf{
		"invalid site": pinRequest("Site B", s.firstKey.Key),
		"invalid key":  pinRequest(peer, "UABC"),
		"no key":       pinRequest(peer, ""),
	} {
		if _, err := request(s, ask.PinKey, r); !fault.Is(err, fault.Invalid) {
			t.Errorf("%s: got the error %v, want %s", name, err, fault.Invalid)
		}
	}
	if _, err := request(s, ask.UnpinKey, ask.TrustOf{Site: "Site B"}); !fault.Is(err, fault.Invalid) {
		t.Errorf("unpin an invalid site: got the error %v, want %s", err, fault.Invalid)
	}
	s.pinned("after invalid requests", s.own, s.firstKey)
}
