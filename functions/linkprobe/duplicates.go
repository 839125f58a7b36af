package linkprobe

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/natsprivate"
	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/internal/mesh/duplicate"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// minStaleAge is the time that a server needs to give up a silent connection, which it then replaces itself. A younger
// connection was replaced by another machine.
const minStaleAge = 4 * time.Second

// recordDuplicates records the peers of which two machines take the connection from each other, and those of which a
// copy has reported itself.
func (p prober) recordDuplicates(ctx context.Context, reports []function.Received[report]) error {
	for _, r := range reports {
		c := r.Value.Client
		site := authority.SiteOf(c.User)
		isDuplicate := r.Value.Reason == natsprivate.DuplicateConnection
		isReplaced := isDuplicate && string(site) == c.Name && c.Stop.Sub(c.Start) < minStaleAge
		isReport := site != "" && strings.HasPrefix(c.Name, duplicate.ReportPrefix) && !c.Stop.IsZero()
		if !isReplaced && !isReport {
			continue
		}
		p.log.WarnContext(ctx, "two machines have connected as one site", "peer", site, "host", c.Host)
		err := p.store.SetConnectionError(ctx, p.bus.Site().ID, []federation.SiteID{site}, &federation.ConnectionError{
			Reason: federation.ConnectionDuplicatePeer, At: p.now().UTC(),
			Problem: fmt.Sprintf("two machines have connected as %s, one of them from %s at %s", site, c.Host,
				p.now().UTC().Format("15:04 UTC")),
			Solution: fmt.Sprintf("Stop the copy; this finding ends after 15 minutes. If you cannot find it, run "+
				"auroramesh authority revoke %s.", site),
		})
		if err != nil {
			return err
		}
	}
	return nil
}
