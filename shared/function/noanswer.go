package function

import (
	"context"
	"time"

	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// reachTimeout limits the check whether a peer that did not answer is connected.
const reachTimeout = 500 * time.Millisecond

// NoAnswer returns why a request to a peer failed with err: [federation.SearchUnreachable],
// [federation.SearchUnsupported] or [federation.SearchTimeout]. It returns an error only if ctx has ended.
func NoAnswer(ctx context.Context, bus *Bus, peer federation.SiteID,
	err error) (federation.SearchState, error) {
	if ctx.Err() != nil {
		return "", ctx.Err()
	}
	reachCtx, cancel := context.WithTimeout(ctx, reachTimeout)
	defer cancel()
	reached, reachErr := bus.Reaches(reachCtx, peer)
	switch {
	case !reached && reachErr == nil:
		return federation.SearchUnreachable, nil
	case fault.Is(err, fault.Unavailable) && reached:
		return federation.SearchUnsupported, nil
	}
	return federation.SearchTimeout, nil
}
