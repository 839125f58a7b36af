package target

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// Message is what a target receives.
type Message struct {
	// ID is the same in each attempt, so that a receiver can drop a repeated message.
	ID    string
	At    time.Time
	Site  federation.Identity
	Count int
	// Summary counts the notifications by kind, for example "New alerts: 2 critical, 5 high".
	Summary string
	Groups  []federation.NotificationGroup
	Items   []Item
	URL     string // the start page of the console, or empty
	// AcceptedBy lists the recipients of an e-mail that have got the message in an earlier attempt.
	AcceptedBy []string
}

// Numbers of notifications in one message.
const (
	shownItems   = 5   // in a chat or an e-mail, whose summary counts the others
	maxJSONItems = 100 // in a webhook of the kind json, which contains all of them
)

// Limits returns the highest number of notifications in a message for the target, and of those that the message shows.
// If most is 0, there is no limit.
func (t *Target) Limits() (most, shown int) {
	if t.Kind == JSON {
		return maxJSONItems, maxJSONItems
	}
	return 0, shownItems
}

// NewMessage returns the message with the given notifications.
func (f *File) NewMessage(site federation.Identity, n federation.NotificationMessage) (Message, error) {
	m := Message{
		ID: n.ID, At: n.At, Site: site, Count: n.Count, Groups: n.Groups, Summary: summarise(n.Groups),
		URL: f.page("/alerts"), AcceptedBy: n.AcceptedBy,
	}
	for _, one := range n.First {
		var item Item
		if err := json.Unmarshal(one.Body, &item); err != nil {
			return m, fmt.Errorf("decoding a notification: %w", err)
		}
		m.Items = append(m.Items, item)
	}
	if sortLinks(m.Items); m.Count > len(m.Items) { // a summary gains nothing from the same line again
		m.Items = slices.CompactFunc(m.Items, func(a, b Item) bool { return a.Alert != nil && a.Text == b.Text })
	}
	return m, nil
}

// sortLinks sorts the items about links by time, so that the last one about a link is its present state. The other
// items keep their places.
func sortLinks(items []Item) {
	links := slices.DeleteFunc(slices.Clone(items), func(i Item) bool { return i.Link == nil })
	slices.SortStableFunc(links, func(a, b Item) int { return a.At.Compare(b.At) })
	for i := range items {
		if items[i].Link != nil {
			items[i], links = links[0], links[1:]
		}
	}
}

// TestMessage returns a message that says that it is a test.
func (f *File) TestMessage(site federation.Identity, id string, at time.Time) Message {
	return Message{ID: id, At: at, Site: site, Count: 1, Summary: "Test", URL: f.page("/alerts"),
		Groups: []federation.NotificationGroup{{Kind: "test", Count: 1}},
		Items: []Item{
			{Kind: "test", At: at, Text: "This is a test of the notifications of " + site.Name + ". Nothing happened."},
		}}
}

var kindTitles = map[federation.NotificationKind]string{
	federation.NotifyAlert: "New alerts", federation.NotifyUnowned: "Alerts without an owner",
	federation.NotifySilence: "Silent sources", federation.NotifyLink: "Links",
	federation.NotifySighting: "Indicators seen", federation.NotifyOffer: "Hand-overs",
	federation.NotifyAssignment: "Assignments", federation.NotifyProblem: "Problems",
}

// summarise counts notifications by kind and label.
func summarise(groups []federation.NotificationGroup) string {
	var kinds []string
	for _, kind := range []federation.NotificationKind{
		federation.NotifyAlert, federation.NotifyUnowned, federation.NotifySighting, federation.NotifyOffer,
		federation.NotifyAssignment, federation.NotifyLink, federation.NotifySilence, federation.NotifyProblem,
	} {
		var counts []string
		for _, g := range groups {
			if g.Kind == kind {
				counts = append(counts, strings.TrimSpace(strconv.Itoa(g.Count)+" "+g.Label))
			}
		}
		if len(counts) > 0 {
			kinds = append(kinds, kindTitles[kind]+": "+strings.Join(counts, ", "))
		}
	}
	return strings.Join(kinds, ". ")
}

// more returns the sentence about the notifications that the message does not show, or an empty text.
func (m Message) more() string {
	if n := m.Count - len(m.Items); n > 0 {
		return "and " + strconv.Itoa(n) + " more"
	}
	return ""
}

// title returns the first line of a message for people.
func (m Message) title() string { return m.Site.Name + ". " + m.Summary }
