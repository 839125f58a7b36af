package console

import (
	"net/http"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/meshmap"
)

// awayNotice names the sites whose links are down, at the top of every page. Their new alerts are missing at this site,
// so an empty queue is no all-clear.
type awayNotice struct{ Text, Href string }

// showAway writes the notice. It is empty if no link is down.
func (k *Console) showAway(w http.ResponseWriter, r *http.Request) {
	t, err := call(r.Context(), k, ask.Topology, ask.None{})
	if err != nil {
		k.showError(w, r, "map", "Mesh", err)
		return
	}
	k.write(w, r, http.StatusOK, "map", "away", k.view(r, "map", "Mesh", newAwayNotice(meshmap.Links(t))))
}

func newAwayNotice(links []meshmap.Link) (n awayNotice) {
	down := 0
	for _, l := range links {
		if l.Status() == federation.Down {
			down++
			n = awayNotice{l.Peer.Name + " unreachable", "/links/" + l.ID}
		}
	}
	if down > 1 {
		n = awayNotice{plural(down, "site") + " unreachable", "/mesh"}
	}
	return n
}
