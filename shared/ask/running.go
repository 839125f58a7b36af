package ask

import (
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// FunctionsAtPeer asks a peer for its running functions. The error is Unavailable if the peer cannot be reached, or if
// its version does not know the request.
var FunctionsAtPeer = Endpoint[PeerQuery, RunningFunctions]{
	Function: Heartbeat, Name: "peer", Doc: "ask a peer for its running functions",
}

// PeerFunctions returns the endpoint at which a site lists its built-in functions for the peer asker.
func PeerFunctions(asker federation.SiteID) Endpoint[None, RunningFunctions] {
	return Endpoint[None, RunningFunctions]{
		Function: Heartbeat, Name: "functions", Doc: "list the running built-in functions of this site, for a peer",
		Subject: func(asked federation.SiteID) string { return subject.Reconcile(asked, asker, "functions") },
		Asker:   subject.ReconcilePeer,
	}
}

// PeerQuery selects a peer.
type PeerQuery struct {
	Site federation.SiteID `json:"site_id"`
}

// RunningFunctions lists the running functions of a site, ordered by name.
type RunningFunctions struct {
	Items []RunningFunction `json:"items"`
}

// RunningFunction contains the sums of all replicas of a function since their start.
type RunningFunction struct {
	Name           string        `json:"name"`
	Version        string        `json:"version"`
	Replicas       int           `json:"replicas"`
	Requests       int           `json:"requests"`
	Errors         int           `json:"errors"`
	ProcessingTime time.Duration `json:"processing_time_ns"`
}
