package federation

import (
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/shared/fault"
)

// AlertOrder is the order of a list of alerts.
type AlertOrder string

// The orders.
const (
	NewestFirst          AlertOrder = "newest" // the default
	OldestFirst          AlertOrder = "oldest"
	HighestSeverityFirst AlertOrder = "severity" // alerts with the same severity: newest first
	LatestChangeFirst    AlertOrder = "updated"
	LastSeenFirst        AlertOrder = "seen" // by the time of the last record
	EarliestSeenFirst    AlertOrder = "seen_oldest"
)

// AlertOrders returns every order, the default first.
func AlertOrders() []AlertOrder {
	return []AlertOrder{NewestFirst, OldestFirst, HighestSeverityFirst, LatestChangeFirst, LastSeenFirst,
		EarliestSeenFirst}
}

// checkOrder adds an error for each field that does not fit the order of the list.
func (f AlertFilter) checkOrder(wrong *fault.Fields) {
	switch {
	case f.Sort != "" && !slices.Contains(AlertOrders(), f.Sort):
		wrong.Add("sort", string(f.Sort), "seen, seen_oldest, newest, oldest, severity or updated")
	case f.Sort != "" && !f.Changed.IsZero():
		wrong.Add("sort", string(f.Sort), "no order together with updated_since, which lists the oldest change first")
	case !f.isNewestFirst() && f.Skip > 0:
		wrong.Add("skip", itoa(f.Skip), "after with the next of the previous page, if the newest alert is not first")
	case !f.After.IsZero() && (f.After.Severity != "") != (f.Sort == HighestSeverityFirst):
		wrong.Add("after", f.After.String(), "the next of an earlier response with the same sort")
	}
}

func (f AlertFilter) isNewestFirst() bool { return f.Sort == "" || f.Sort == NewestFirst }

// IsCounted reports whether the total of the list is the number of all matching alerts. Otherwise it is the number of
// alerts on the page, and the page may be short although further ones follow.
func (f AlertFilter) IsCounted() bool {
	return f.isNewestFirst() && f.Changed.IsZero() && !f.IsSearch()
}

// Position returns the position of an alert in the list.
func (f AlertFilter) Position(a Alert) Cursor {
	switch {
	case !f.Changed.IsZero() || f.Sort == LatestChangeFirst:
		return Cursor{At: a.UpdatedAt, ID: a.ID}
	case (f.Sort == LastSeenFirst || f.Sort == EarliestSeenFirst) && a.LastSeenAt != nil:
		return Cursor{At: *a.LastSeenAt, ID: a.ID}
	case f.Sort == HighestSeverityFirst:
		return Cursor{At: a.CreatedAt, ID: a.ID, Severity: a.Severity}
	}
	return CursorOf(a)
}

// beforeAll is a position before the oldest alert.
var beforeAll = Cursor{At: time.UnixMicro(0).UTC(), ID: "0"}

// alertFields contains the name of each field of [Alert] in JSON, or "-".
var alertFields = func() []string {
	var names []string
	for f := range reflect.TypeFor[Alert]().Fields() {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		names = append(names, name)
	}
	return names
}()

// AlertFields returns the names of the fields that an alert has in JSON.
func AlertFields() []string {
	return slices.DeleteFunc(slices.Clone(alertFields), func(name string) bool { return name == "-" })
}

// Only returns the alert with only the given fields, by their names in JSON.
func (a Alert) Only(fields ...string) Alert {
	var some Alert
	from, to := reflect.ValueOf(a), reflect.ValueOf(&some).Elem()
	for i, name := range alertFields {
		if name != "-" && slices.Contains(fields, name) {
			to.Field(i).Set(from.Field(i))
		}
	}
	return some
}
