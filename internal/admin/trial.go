package admin

import (
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/internal/alert/sensorname"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// TestTime limits the test of a source or a target, so that its result arrives before the request times out.
const TestTime = 8 * time.Second

// Endpoints that try something and store nothing.
var (
	TestSource = ask.Endpoint[Named, TestResult]{
		Function: ask.Sources, Name: "test", Doc: "read the first records of a source in the file",
	}
	TestTarget = ask.Endpoint[Named, TestResult]{
		Function: "notify", Name: "test", Doc: "send a test message to a target in the file",
	}
	PreviewGate = ask.Endpoint[ask.GateChange, ask.GatePreview]{
		Function: ask.Sharing, Name: "previewgate", Doc: "compare a new gate with the present one on the newest alerts",
	}
)

// KnownSensors returns the names that forms offer.
var KnownSensors = ask.Endpoint[ask.None, sensorname.Known]{
	Function: "alertquery", Name: "sensors", Doc: "list the sensors of this site, of its sources and of its peers",
}

// Named selects a source or a target in its file. A request never contains an address or a path.
type Named struct {
	Name string `json:"name"`
}

// Validate returns an error for an empty name.
func (n Named) Validate() error {
	var wrong fault.Fields
	if n.Name == "" {
		wrong.Add("name", "", "a name in the file")
	}
	return wrong.Err("the request is not valid")
}

// TestResult is the result of testing a source or a target.
type TestResult struct {
	Works   bool     `json:"works" doc:"Whether the test has succeeded"`
	Text    string   `json:"text" doc:"What has happened"`
	Samples []string `json:"samples,omitempty" doc:"The first records or values of a source"`
}

// GateSetting returns only those fields of a gate that are set for its peer.
func GateSetting(g ask.PeerGate) federation.GateSetting {
	s := federation.GateSetting{Sources: g.Sources, ExceptSources: g.ExceptSources, StripIOCs: g.StripIOCs}
	if slices.Contains(g.Set, "min_severity") {
		s.MinSeverity = g.MinSeverity
	}
	return s
}
