package outboxdb

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// EventMessage returns the message that publishes an event at its own site. The parameter about identifies the thing
// that changed, for example by an alert ID. The message ID consists of the kind, this identification and the time, so
// that the stream recognises a second attempt to publish the event.
func EventMessage(own federation.SiteID, e federation.Event, about ...string) Outgoing {
	return eventMessage(own, e.Kind, e.At, e, about...)
}

func eventMessage(own federation.SiteID, kind federation.EventKind, at time.Time, event any, about ...string) Outgoing {
	payload, err := federation.Marshal(event)
	if err != nil { // only a time after the year 9999 fails, and validation rejects that
		panic(fmt.Sprintf("encoding the event %s of %s: %v", kind, about, err))
	}
	return Outgoing{
		Subject: subject.Event(own, kind),
		MsgID:   fmt.Sprintf("%s.%s.%d", kind, strings.Join(about, "."), at.UnixMicro()),
		Payload: payload,
	}
}

// maxEventAlerts is the highest number of alert IDs in one event about stored alerts.
const maxEventAlerts = 200

// StoredMessages returns the messages with the events about new alerts. An event about a single alert contains the
// alert. An event about several alerts contains only their IDs.
func StoredMessages(own federation.SiteID, at time.Time, alerts []federation.Alert) (out []Outgoing) {
	for several := range slices.Chunk(alerts, maxEventAlerts) {
		together := federation.StoredTogether{Kind: federation.AlertsStored, At: at, IDs: make([]string, len(several))}
		priority := 0
		for i := range several {
			if together.IDs[i] = several[i].ID; several[i].Severity == federation.Critical {
				priority = urgentEvent
			}
		}
		var m Outgoing
		if len(alerts) == 1 {
			m = EventMessage(own, federation.Event{Kind: federation.AlertStored, At: at, Alert: &alerts[0]}, alerts[0].ID)
		} else {
			m = eventMessage(own, together.Kind, at, together, together.IDs[0])
		}
		m.Priority = priority
		out = append(out, m)
	}
	return out
}

// urgentEvent is the priority of an event about a new critical alert. It is above all severities, so that its
// notifications do not wait until a storm is published. Within one read of the outbox, events still keep their order.
const urgentEvent = 100

// ResultMessages returns the messages with the events about alerts that have new results of own functions. The
// parameter batch is unique for the transaction.
func ResultMessages(own federation.SiteID, at time.Time, alertIDs []string, batch string) []Outgoing {
	return listMessages(own, federation.ResultsStored, at, alertIDs, batch)
}

func listMessages(own federation.SiteID, kind federation.EventKind, at time.Time, alertIDs []string,
	batch string) (out []Outgoing) {
	for ids := range slices.Chunk(alertIDs, maxEventAlerts) {
		together := federation.StoredTogether{Kind: kind, At: at, IDs: ids}
		out = append(out, eventMessage(own, together.Kind, at, together, batch, ids[0]))
	}
	return out
}

// MinUpdatedTogether is the number of changed alerts from which their events contain only the IDs.
const MinUpdatedTogether = 20

// StatusMessages returns the messages for events of the kind [federation.AlertUpdated] that report nothing but a new
// status. An alert that is new again can cause a notification, so its event must not be among them.
func StatusMessages(own federation.SiteID, events []federation.Event) (out []Outgoing) {
	if len(events) < MinUpdatedTogether {
		for _, e := range events {
			out = append(out, EventMessage(own, e, e.Alert.ID))
		}
		return out
	}
	for some := range slices.Chunk(events, maxEventAlerts) {
		together := federation.StoredTogether{Kind: federation.AlertsUpdated, At: some[0].At, Changes: map[string]string{}}
		for _, e := range some {
			if together.IDs = append(together.IDs, e.Alert.ID); !e.Alert.IsMuted() {
				together.Changes[e.Alert.ID] = cmp.Or(e.Change, strconv.FormatInt(e.Alert.UpdatedAt.UnixMicro(), 10))
			}
		}
		out = append(out, eventMessage(own, together.Kind, together.At, together, together.IDs[0]))
	}
	return out
}

// TimelineMessages returns the messages with the events about alerts whose timelines show a status from another site.
// The parameter batch is unique for the transaction.
func TimelineMessages(own federation.SiteID, at time.Time, alertIDs []string, batch string) []Outgoing {
	return listMessages(own, federation.AlertsUpdated, at, alertIDs, batch)
}
