package inbound

import (
	"fmt"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/internal/recovery"
	"github.com/auroramesh/auroramesh/internal/store/intake"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/store/recoverydb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Events returns the events for the console of this site: those about updated alerts, and those about new
// ones. A changed alert that returns after a recovery has both, because the site may have had an older version.
func Events(own federation.SiteID, now time.Time, arrived []intake.ReceivedAlert,
	last recoverydb.Recovery) (events []outboxdb.Outgoing) {
	created := make([]federation.Alert, 0, len(arrived))
	var ofStatus []federation.Event
	var backfilled []string
	for i := range arrived {
		a := &arrived[i]
		if a.Arrival == intake.Stored {
			// A muted alert has its event when it returns to the queue. An erasure can overtake its alert.
			if a.Alert.IsMuted() || a.Alert.Erased == federation.EraseAlert {
				continue
			}
			if a.Alert.IsBackfilled() {
				backfilled = append(backfilled, a.Alert.ID)
				continue
			}
			created = append(created, a.Alert)
			if a.Alert.Version == 1 || !recovery.MayRepeat(last, a.Alert.Origin.RaisedAt, now) {
				continue
			}
		}
		updated := federation.Event{Kind: federation.AlertUpdated, At: now, Alert: &a.Alert}
		updated.Change = fmt.Sprint("v", a.Alert.Version)
		if a.IsWorkedOn {
			ofStatus = append(ofStatus, updated)
		} else {
			events = append(events, outboxdb.EventMessage(own, updated, a.Alert.ID))
		}
	}
	return slices.Concat(outboxdb.StoredMessages(own, now, created), events, outboxdb.StatusMessages(own, ofStatus),
		outboxdb.TimelineMessages(own, now, backfilled, "backfilled"))
}
