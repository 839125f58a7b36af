package console

import (
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestUnreachableSiteMayHaveAcceptedSentOffer(t *testing.T) {
	c := federation.Case{Sites: []federation.SiteID{"site-a", "site-b"}, Offer: &federation.Offer{
		ID: "offer", From: "site-a", State: federation.OfferOpen, OfferBody: federation.OfferBody{To: "site-b"},
	}}
	for want, lacking := range map[string][]federation.SiteID{
		"may have accepted": nil, "when its link is up": {"site-b"},
	} {
		sites := siteBook{
			away:    map[federation.SiteID]*time.Time{"site-b": nil},
			pending: map[string][]federation.SiteID{"offer": lacking},
		}
		if got := new(Console).newHandover(c, sites, true).Text; !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
