package target

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	alertsPath    = "/api/v2/alerts"
	alertName     = "AuroraAlert"
	defaultRepeat = Age(time.Minute)
	// lifeRepeats is the number of repetitions for which a page lasts, as in Prometheus.
	lifeRepeats = 4
)

// Page is an alert in the API of Alertmanager. Pages with the same labels are one alert there, whoever sends them.
type Page struct {
	Labels      map[string]string `json:"labels"`
	Annotations map[string]string `json:"annotations"`
	StartsAt    time.Time         `json:"startsAt"`
	EndsAt      time.Time         `json:"endsAt"` // see [Target.SendPages]
	URL         string            `json:"generatorURL,omitempty"`
}

// AlertPage returns the page for the rule and severity of an alert, with the content that the target may see.
func (f *File) AlertPage(t *Target, origin federation.SiteID, a federation.Alert) Page {
	item := f.alertItem(t, origin, federation.NotifyAlert, a, a.CreatedAt)
	labels := map[string]string{
		"alertname": alertName, "site": string(origin), "title": oneLine(item.Alert.Title),
		"severity": string(a.Severity),
	}
	if item.Alert.Source != "" {
		labels["sensor"] = oneLine(item.Alert.Source)
	}
	return Page{Labels: labels, StartsAt: a.CreatedAt, URL: item.URL, Annotations: map[string]string{
		"summary": oneLine(item.Text), "action": "Open the link, and take the alerts. The page then ends.",
	}}
}

func testPage(m Message) Page {
	return Page{
		Labels: map[string]string{
			"alertname": "AuroraTest", "site": string(m.Site.ID), "severity": string(federation.Info),
		},
		Annotations: map[string]string{"summary": m.title()}, URL: m.URL,
	}
}

func alertsURL(address string) string {
	return strings.TrimSuffix(strings.TrimSuffix(address, "/"), alertsPath) + alertsPath
}

// Limits of [Target.OpenPages]. The time is short, because a page waits for it.
const (
	openPagesTime  = 2 * time.Second
	openPagesBytes = 32 << 20
)

// OpenPages returns the pages for alerts that an Alertmanager has from all senders. It asks the first address.
func (t *Target) OpenPages(ctx context.Context) (pages []Page, err error) {
	ctx, cancel := context.WithTimeout(ctx, openPagesTime)
	defer cancel()
	var address string
	if len(t.URLs) > 0 {
		address = t.URLs[0]
	} else if address, err = t.address(); err != nil {
		return nil, err
	}
	filter := url.Values{"filter": {`alertname="` + alertName + `"`}}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, alertsURL(address)+"?"+filter.Encode(), nil)
	if err != nil {
		return nil, errors.New("the address is not valid")
	}
	resp, err := t.do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("the receiver answered %s", resp.Status)
	}
	err = json.NewDecoder(io.LimitReader(resp.Body, openPagesBytes)).Decode(&pages)
	return pages, err
}

// SendPages sends pages to each address of an Alertmanager. It ends only those whose end has passed, because another
// site may still repeat a page. The error names each address that has failed by its number.
func (t *Target) SendPages(ctx context.Context, site federation.Identity, pages []Page, now time.Time) error {
	ctx, cancel := context.WithTimeout(ctx, t.Timeout())
	defer cancel()
	pages = append([]Page{}, pages...)
	for i := range pages {
		p := &pages[i]
		if hasEnded := !p.EndsAt.IsZero() && !p.EndsAt.After(now); hasEnded {
			p.EndsAt = now
		} else {
			p.EndsAt = now.Add(lifeRepeats * time.Duration(t.RepeatEvery))
		}
		if p.StartsAt.IsZero() || p.StartsAt.After(now) { // Alertmanager would use the end, or reject the page
			p.StartsAt = now
		}
	}
	body, err := json.Marshal(pages)
	if err != nil {
		return fmt.Errorf("encoding pages: %w", err)
	}
	post := func(address string) error {
		return t.postTo(ctx, alertsURL(address), body, Message{Site: site}, now)
	}
	if len(t.URLs) == 0 {
		address, err := t.address()
		if err != nil {
			return err
		}
		return post(address)
	}
	reasons := make([]string, len(t.URLs))
	var all sync.WaitGroup
	for i, address := range t.URLs {
		all.Go(func() {
			if err := post(address); err != nil {
				reasons[i] = fmt.Sprintf("address %d of %d: %v", i+1, len(t.URLs), err)
			}
		})
	}
	all.Wait()
	if reasons = slices.DeleteFunc(reasons, func(r string) bool { return r == "" }); len(reasons) > 0 {
		return &SendError{Reason: strings.Join(reasons, "; ")}
	}
	return nil
}

// checkClock returns an error if an Alertmanager has accepted pages that end before their repetition by its clock.
func (t *Target) checkClock(response http.Header, sentAt time.Time) error {
	there, err := http.ParseTime(response.Get("Date"))
	ahead := there.Sub(sentAt).Round(time.Second)
	if t.Kind != Alertmanager || err != nil || ahead <= (lifeRepeats-1)*time.Duration(t.RepeatEvery) {
		return nil
	}
	return &SendError{Reason: fmt.Sprintf("the clock of the receiver is %s ahead, so pages end too early", ahead)}
}

// checkAlertmanager checks the fields of an Alertmanager, and sets the defaults.
func (t *Target) checkAlertmanager(add func(field, value, allowed string)) {
	switch hasOne := t.URL+t.URLFile != ""; {
	case len(t.URLs) == 0 && !hasOne:
		add("url", "", "one of url, url_file and urls is required")
	case len(t.URLs) == 0:
		t.checkURL(add)
	case hasOne:
		add("urls", strings.Join(t.URLs, ", "), "only one of url, url_file and urls")
	}
	for _, address := range t.URLs {
		if !isURL(address) {
			add("urls", address, "addresses that start with https:// or http://, without #")
		}
	}
	if t.Console != "" && !isURL(t.Console) {
		add("console", t.Console, "the address of the console of the people on call, such as https://soc-a.example")
	}
	t.RepeatEvery = cmp.Or(t.RepeatEvery, defaultRepeat)
	if every := time.Duration(t.RepeatEvery); every < 5*time.Second || every > time.Hour {
		add("repeat_every", every.String(), "a duration from 5s to 1h")
	}
	events := map[string]bool{
		"unowned": t.Unowned != nil, "silent_sources": len(t.SilentSources) > 0 && !bool(t.Problems),
		"links":     len(t.Links) > 0,
		"sightings": bool(t.Sightings), "offers": bool(t.Offers), "assignments": bool(t.Assignments),
	}
	for _, field := range slices.Sorted(maps.Keys(events)) {
		if events[field] {
			add(field, "", "remove this field, because a target of the kind alertmanager gets only alerts and problems")
		}
	}
}
