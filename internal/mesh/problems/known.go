package problems

import (
	"strings"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// The endpoints that mark a problem as known, and remove the mark. Both return the problem.
var (
	Mark   = ask.Endpoint[Marking, Problem]{Function: List.Function, Name: "mark", Doc: "mark a problem as known"}
	Unmark = ask.Endpoint[Marking, Problem]{
		Function: List.Function, Name: "unmark", Doc: "let a known problem page again",
	}
)

// Marking names a problem by its ID. [Unmark] ignores the mark.
type Marking struct {
	ID   string                 `json:"id"`
	Mark federation.ProblemMark `json:"mark"`
}

// Scope returns what a person must know before marking a problem.
func Scope(p Problem) string {
	switch {
	case p.Check != "peers":
		return "Peers that show this problem keep doing so."
	case p.Subject == "" && !IsOfLink(p):
		return "The mark covers each problem of this kind at " + string(p.Site) + ", also a later one."
	}
	return "Other sites may page for it too. Its incident ends some minutes after each has marked it."
}

// KnownText returns the sentence about the mark of a problem, or an empty text.
func KnownText(p Problem) string {
	k := p.Known
	if k == nil {
		return ""
	}
	text := "Known until " + k.Until.UTC().Format("2 Jan 15:04 UTC")
	if k.Reason != "" {
		text += ": " + strings.TrimSuffix(k.Reason, ".") + " (" + k.By + ")"
	}
	return text + "."
}
