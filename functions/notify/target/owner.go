package target

import (
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// OwnerNotifications returns the notifications about the present owners of an alert whom another person at the site own
// has chosen. The entries are those about the alert. The result includes those of earlier calls, which the store skips.
func (f *File) OwnerNotifications(t *Target, own federation.SiteID, a federation.Alert, entries []federation.Entry,
	now time.Time) ([]federation.Notification, error) {
	var all []federation.Notification
	for _, o := range federation.Owners(entries) {
		e := entries[slices.IndexFunc(entries, func(e federation.Entry) bool { return e.ID == o.EntryID })]
		if e.Site != own || e.Person == o.Person || now.Sub(e.At) >= entryEventsFor {
			continue
		}
		item, prefix := f.alertItem(t, own, federation.NotifyAssignment, a, now), "An alert was assigned: "
		if audience := federation.OutsideAudience(bool(t.Restricted)); audience.SeesLabel(a.TLP) &&
			audience.SeesLabel(e.TLP) {
			item.Alert.Person, prefix = o.Person, "Alert for "+o.Person+": "
		}
		item.Text = prefix + item.Text
		// An erasure finds the notification by the ID of the alert.
		one, err := newNotification(t, item, string(item.Kind)+"/"+a.ID+"/"+e.ID, "", 2*a.Severity.Rank()+1)
		if err != nil {
			return nil, err
		}
		all = append(all, one)
	}
	return all, nil
}
