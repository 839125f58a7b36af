package console

import (
	"net/http"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/meshmap"
)

// awayNotice names the sites whose links are down, at the top of every page. Their new alerts are missing at this site,
// so an empty queue is no all-clear.
// It also names sites that hold their alerts.
type awayNotice struct{ Text, Href, Title string }

// showAway writes the notice. It is empty if no link is down and no site holds its alerts.
func (k *Console) showAway(w http.ResponseWriter, r *http.Request) {
	t, err := call(r.Context(), k, ask.Topology, ask.None{})
	if err != nil {
		k.showError(w, r, "map", "Mesh", err)
		return
	}
	n := newAwayNotice(meshmap.Links(t))
	// Without an answer, /health reports the function.
	if holds, err := call(r.Context(), k, ask.SharingHolds, ask.None{}); err == nil && len(holds.Items) > 0 {
		reason := holds.Items[0].Reason
		n = awayNotice{"This site sends no alerts", "/deliveries", capitalise(reason.Cause()) + ". " + reason.Solution()}
	}
	k.write(w, r, http.StatusOK, "map", "away", k.view(r, "map", "Mesh", n))
}

func newAwayNotice(links []meshmap.Link) (n awayNotice) {
	const missing = "New alerts from there are missing here."
	down := 0
	for _, l := range links {
		if l.Status() == federation.Down {
			down++
			n = awayNotice{l.Peer.Name + " unreachable", "/links/" + l.ID, missing}
		} else if down == 0 && l.Peer.Hold() != "" {
			n = awayNotice{l.Peer.Name + " sends no alerts", "/links/" + l.ID, missing}
		}
	}
	if down > 1 {
		n = awayNotice{plural(down, "site") + " unreachable", "/mesh", missing}
	}
	return n
}
