package notify

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/auroramesh/auroramesh/functions/notify/target"
	"github.com/auroramesh/auroramesh/internal/recovery"
	"github.com/auroramesh/auroramesh/internal/sharing/label"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// update prepares a stored message for an attempt to send it. It adds the present results of its alerts, and removes
// the content that the target may not see now: labels and the setting restricted can change while a message waits.
func (n notify) update(ctx context.Context, file *target.File, t *target.Target, m *target.Message) error {
	alerts, err := n.alertsOf(ctx, m.Items)
	if err != nil {
		return err
	}
	last, err := n.recovery.Last(ctx)
	if err != nil {
		return err
	}
	m.AddResults(t, alerts)
	present := map[string]federation.Alert{}
	for _, a := range alerts {
		present[a.ID] = a
	}
	for i, item := range m.Items {
		switch {
		case item.Alert != nil:
			item, err = restrictAlert(file, t, item, present[item.Alert.ID])
		case item.Sighting != nil:
			item, err = n.restrictSighting(ctx, file, t, item)
		case item.Case != nil:
			item = restrictCase(t, item)
		}
		if err != nil {
			return err
		}
		happened := item.At
		if item.Kind == federation.NotifyAlert && item.Alert != nil {
			happened = recovery.FirstKnown(present[item.Alert.ID])
		}
		if item.Recovered = recovery.MayRepeat(last, happened, n.now()); item.Recovered {
			item.Text += " (recovered)"
		}
		m.Items[i] = item
	}
	return nil
}

func sees(t *target.Target, l federation.TLP) bool {
	return federation.OutsideAudience(bool(t.Restricted)).SeesLabel(l)
}

// restrictAlert returns an item with the parts of its alert that the target may see. A retraction hides the content
// too, because it is all that a peer learns of a stricter label. present is empty if the alert was deleted.
func restrictAlert(file *target.File, t *target.Target, item target.Item,
	present federation.Alert) (target.Item, error) {
	a := item.Alert
	if a.TLP = label.Strictest(a.TLP, present.TLP); sees(t, a.TLP) && (present.Retraction == nil || bool(t.Restricted)) {
		return item, nil
	}
	empty := federation.Alert{ // a restricted label replaces the title
		ID: a.ID, Title: "Retracted alert", Severity: a.Severity, Status: a.Status, TLP: a.TLP, CreatedAt: a.CreatedAt,
		AffectedAssets: []string{},
	}
	item, err := itemOf(file.AlertNotification(t, a.SiteID, item.Kind, empty, item.At))
	if item.Kind == federation.NotifyAssignment {
		item.Text = "An alert was assigned: " + item.Text
	}
	return item, err
}

// restrictSighting returns an item with the parts of its sighting that the target may see.
func (n notify) restrictSighting(ctx context.Context, file *target.File, t *target.Target,
	item target.Item) (_ target.Item, err error) {
	s := *item.Sighting
	if s.TLP, err = n.store.sightings.Label(ctx, n.bus.Site().ID, s); err != nil {
		return item, err
	}
	return itemOf(file.SightingNotification(t, s, item.At))
}

// restrictCase returns an item with the parts of its case that the target may see. The label of a case never changes,
// and a case with a restricted label has no offers.
func restrictCase(t *target.Target, item target.Item) target.Item {
	if c := item.Case; !sees(t, c.TLP) {
		what := "Case with the label " + string(c.TLP)
		if c.Title != what {
			prefix := "A case was assigned: "
			if c.Task != "" {
				prefix = "A task was assigned: "
			}
			item.Text, c.Title, c.Task, c.Person = prefix+what, what, "", ""
		}
	}
	return item
}

// itemOf returns the item in a new notification, or err.
func itemOf(n federation.Notification, err error) (item target.Item, _ error) {
	if err != nil {
		return item, err
	}
	if err := json.Unmarshal(n.Body, &item); err != nil {
		return item, fmt.Errorf("decoding a notification: %w", err)
	}
	return item, nil
}
