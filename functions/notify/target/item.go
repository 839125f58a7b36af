package target

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/auroramesh/auroramesh/internal/alert/alertrule"
	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Item is a notification as webhooks of the kind json contain it.
type Item struct {
	Kind federation.NotificationKind `json:"kind"`
	At   time.Time                   `json:"at"`
	// Text describes the notification in one line.
	Text string `json:"text"`
	// URL is the page about it in the console. It is empty if the file does not contain the address of the console.
	URL string `json:"url,omitempty"`
	// Alert is set for alerts, Link for links, and Source for silent sources. Sighting is set for sightings that the
	// target may see.
	Sighting *federation.SightedIndicator `json:"sighting,omitempty"`
	Alert    *Alert                       `json:"alert,omitempty"`
	Link     *federation.Transition       `json:"link,omitempty"`
	Finding  *federation.MeshFinding      `json:"finding,omitempty"`
	Source   string                       `json:"source,omitempty"`
	// Case is set for offers, and for assignments of cases and tasks.
	Case *Case `json:"case,omitempty"`
	// Problem is set for problems, and Ended if the problem is over.
	Problem *federation.SiteProblem `json:"problem,omitempty"`
	Ended   bool                    `json:"ended,omitempty"`
	// Recovered is set if the target may have got this notification before the database of the site went back.
	Recovered bool `json:"recovered,omitempty"`
}

// Alert is the part of an alert that notifications contain. GET /api/v1/alerts/{id} returns all of it.
type Alert struct {
	ID       string                 `json:"id"`
	Title    string                 `json:"title"`
	Severity federation.Severity    `json:"severity"`
	Status   federation.AlertStatus `json:"status"`
	TLP      federation.TLP         `json:"tlp"`
	Source   string                 `json:"source"`
	SiteID   federation.SiteID      `json:"site_id"`
	// Assets and IOCs contain at most [maxValues] values.
	Assets    []string  `json:"assets"`
	IOCs      []string  `json:"iocs"`
	CreatedAt time.Time `json:"created_at"`
	// Person is set for an assignment that the target may see.
	Person string `json:"person,omitempty"`
	// Fields and Verdicts are the results of own functions at the time of sending, with the worst [maxValues] verdicts.
	Fields   map[string]string    `json:"fields,omitempty"`
	Verdicts []federation.Verdict `json:"verdicts,omitempty"`
}

const maxValues = 10

// Matches reports whether the rule selects an alert. No rule selects a muted one.
func (r AlertRule) Matches(a federation.Alert) bool {
	a.Source = a.Sensor() // sources names only sensors, and origins names this site only as "local"
	isQuiet := a.IsMuted() || a.IsBackfilled()
	return !isQuiet && query.OfSensors(r.MinSeverity, r.Sources, r.Origins).MatchesEvent("", a)
}

// WantsLink reports whether the target is notified of a new status of a link.
func (t *Target) WantsLink(change federation.Transition) bool {
	return slices.Contains(t.Links, change.To)
}

// AlertNotification returns the notification about an alert. The site own sends it.
func (f *File) AlertNotification(t *Target, own federation.SiteID, kind federation.NotificationKind, a federation.Alert,
	at time.Time) (federation.Notification, error) {
	item := f.alertItem(t, own, kind, a, at)
	if kind == federation.NotifyUnowned {
		item.Text += ", received " + a.CreatedAt.UTC().Format("15:04") + " UTC"
	}
	n, err := newNotification(t, item, string(kind)+"/"+a.ID, string(a.Severity), 2*a.Severity.Rank())
	n.Rule = alertrule.Of(a).Key(a.Severity)
	return n, err
}

// alertItem returns an item with those parts of an alert that the target may see.
func (f *File) alertItem(t *Target, own federation.SiteID, kind federation.NotificationKind, a federation.Alert,
	at time.Time) Item {
	shown := Alert{ID: a.ID, Title: a.Title, Severity: a.Severity, Status: a.Status, TLP: a.TLP,
		Source: a.Sensor(), SiteID: own,
		Assets: a.AffectedAssets[:min(len(a.AffectedAssets), maxValues)], IOCs: []string{}, CreatedAt: a.CreatedAt}
	if a.Origin != nil {
		shown.SiteID = a.Origin.SiteID
	}
	for _, i := range a.IOCs[:min(len(a.IOCs), maxValues)] {
		shown.IOCs = append(shown.IOCs, i.Value)
	}
	if !federation.OutsideAudience(bool(t.Restricted)).SeesLabel(a.TLP) {
		shown.Title, shown.Assets, shown.IOCs = "Alert with the label "+string(a.TLP), []string{}, []string{}
		shown.Source = ""
	}
	text := capitalise(string(a.Severity)) + ": " + shown.Title
	if len(shown.Assets) > 0 {
		text += " on " + strings.Join(shown.Assets[:min(len(shown.Assets), 3)], ", ")
		if more := max(a.AssetsTotal, len(a.AffectedAssets)) - 3; more > 0 {
			text += fmt.Sprintf(" and %d more", more)
		}
	}
	text += " (" + strings.TrimPrefix(shown.Source+" at ", " at ") + string(shown.SiteID) + ")"
	return Item{Kind: kind, At: at, Text: text, URL: f.page("/alerts/" + url.PathEscape(a.ID)), Alert: &shown}
}

// FindingNotification returns the notification about a new status of a link, with a given text, and with the finding
// that has begun, if any.
func (f *File) FindingNotification(t *Target, change federation.Transition, text string,
	finding *federation.MeshFinding) (federation.Notification, error) {
	item := Item{
		Kind: federation.NotifyLink, At: change.At, Text: text, URL: f.page("/links/" + url.PathEscape(change.ID)),
		Link: &change, Finding: finding,
	}
	rank := problemRank
	if t.Kind != JSON { // a summary has few lines, so a link that works again must not displace an alert
		rank = map[string]int{string(federation.Down): problemRank, string(federation.LinkDegraded): 7}[change.To]
	}
	return newNotification(t, item, fmt.Sprintf("link/%s/%d", change.ID, change.At.UnixMicro()), change.To, rank)
}

// SilenceNotification returns the notification about a source that has sent nothing since the given time. If the time
// is zero, the source has never sent anything.
func (f *File) SilenceNotification(t *Target, source string, last, now time.Time) (federation.Notification, error) {
	text, about := "Source "+source+" has never sent an alert", "silence/"+source
	if !last.IsZero() {
		text = "Source " + source + " has sent nothing since " + last.UTC().Format("2006-01-02 15:04") + " UTC"
		about += fmt.Sprintf("/%d", last.UnixMicro())
	}
	item := Item{Kind: federation.NotifySilence, At: now, Text: text, Source: source}
	return newNotification(t, item, about, "", problemRank)
}

func newNotification(t *Target, item Item, about, label string, rank int) (federation.Notification, error) {
	item.Text = oneLine(item.Text)
	body, err := json.Marshal(item)
	if err != nil {
		return federation.Notification{}, fmt.Errorf("encoding a notification: %w", err)
	}
	return federation.Notification{
		Target: t.Name, About: about, Kind: item.Kind, Label: label, Rank: rank, At: item.At, Body: body,
		Thread: item.thread(), Rule: string(item.Kind) + "/" + label + "/" + item.thread(), IsSummed: t.Kind != JSON,
	}, nil
}

// thread returns [federation.Notification.Thread].
func (item Item) thread() string {
	switch {
	case item.Alert != nil:
		return item.Alert.ID
	case item.Case != nil:
		return item.Case.ID
	case item.Link != nil:
		return item.Link.ID
	case item.Problem != nil:
		return cmp.Or(item.Problem.ID, string(item.Problem.Kind)+"/"+item.Problem.Subject)
	}
	return item.Source
}

func (f *File) page(path string) string {
	if f.Console == "" {
		return ""
	}
	return f.Console + path
}

// oneLine replaces line breaks by spaces and removes other invisible characters, which could change the order of a
// text.
func oneLine(text string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case unicode.IsSpace(r):
			return ' '
		case !unicode.IsGraphic(r):
			return -1
		}
		return r
	}, text)
}

func capitalise(s string) string { return strings.ToUpper(s[:1]) + s[1:] }
