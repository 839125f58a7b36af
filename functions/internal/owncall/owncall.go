// Package owncall declares the request with which the function invoke gives alertintake a result that changes alerts.
// It is not in package ask, because other programs must not depend on it.
package owncall

import (
	"github.com/auroramesh/auroramesh/internal/store/functiondb"
	"github.com/auroramesh/auroramesh/shared/ask"
)

// ApplyResult stores a result with a note, a triage or alerts. A repeated request changes nothing.
var ApplyResult = ask.Endpoint[functiondb.Attempt, ask.None]{
	Function: "alertintake", Name: "result", Doc: "store a result of an own function that changes or raises alerts",
}
