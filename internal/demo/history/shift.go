// Package history gives two sites the data of months or years, for benchmarks and tests. [Enter] does the work of one
// shift through their APIs, and [Shift.Repeat] copies its rows back in time.
package history

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	// Owner is the person who has taken alerts at the first site.
	Owner = "chief"
	// Open is the number of alerts that need work at each site after [Shift.Repeat]. Half are as old as the history.
	Open = 4 * openPerSite
	// Owned is the number of those that [Owner] has.
	Owned = 2 * openPerSite
	// YearOfShifts is the number of shifts in a year.
	YearOfShifts = 3 * 365
	// ShiftAlerts is the number of alerts that a site stores per shift, in a mesh of ten sites that each raise 2,000
	// alerts per day and share a fifth.
	ShiftAlerts = 1867

	openPerSite = 3
	sensor      = "history"
	// workedEvery is the number of alerts of which one has an owner and a note.
	workedEvery = 20
)

// Targets returns the content of a NOTIFY_FILE with a chat and a pager below an address.
func Targets(url string) string {
	return fmt.Sprintf(`targets:
  chat: {kind: slack, url: "%[1]s/chat", alerts: {min_severity: high}, unowned: {min_severity: high, after: 30m}}
  oncall: {kind: alertmanager, url: "%[1]s", alerts: {min_severity: high}}
`, url)
}

// Site is a running site.
type Site struct {
	ID  federation.SiteID
	API *apiclient.Client
}

// Shift is the work that [Enter] has done.
type Shift struct {
	Shared int // number of its finished alerts that the two sites have shared
	alerts int
	end    time.Time // later rows belong to the open work
}

// Enter works until both sites have the given number of closed or settled alerts, with owners, notes, cases and a
// changed feed. It then adds a few open alerts. The second site stands for nine peers of the first.
func Enter(ctx context.Context, one, nine Site, alerts int) (Shift, error) {
	out, in := alerts/14, alerts*9/14
	for _, step := range []func() error{
		func() error { return one.raise(ctx, sensor, alerts-in, out) },
		func() error { return nine.raise(ctx, sensor, alerts-out, in) },
		func() error {
			return errors.Join(one.Await(ctx, "status:all", alerts), nine.Await(ctx, "status:all", alerts))
		},
		func() error { return one.work(ctx, nine, "status:open", Owner) },
		func() error { return nine.work(ctx, one, "origin:local severity:medium", "night") },
		func() error { return errors.Join(one.close(ctx), nine.close(ctx)) },
		func() error { return errors.Join(one.Await(ctx, needsWork, 0), nine.Await(ctx, needsWork, 0)) },
	} {
		if err := step(); err != nil {
			return Shift{}, fmt.Errorf("working a shift: %w", err)
		}
	}
	shift := Shift{out + in, alerts, time.Now()}
	if err := errors.Join(one.leaveOpen(ctx, nine, Owner), nine.leaveOpen(ctx, one, "")); err != nil {
		return Shift{}, fmt.Errorf("raising the open alerts: %w", err)
	}
	return shift, nil
}

const needsWork = "status:needs_work"

// raise raises n alerts, of which the default gate shares some.
func (s Site) raise(ctx context.Context, source string, n, shared int) error {
	all := make([]federation.NewAlert, n)
	for i := range all {
		all[i] = plainAlert(s.ID, source, i)
		if i < shared {
			all[i].Severity = federation.High
		}
	}
	if source == sensor {
		addTexts(all)
	}
	for some := range slices.Chunk(all, 200) {
		if _, err := s.API.RaiseRecords(ctx, some); err != nil {
			return err
		}
	}
	return nil
}

func (s Site) find(ctx context.Context, query string) (all []federation.Alert, err error) {
	for r := (ask.QueryRequest{Query: query, Limit: ask.MaxLimit, Brief: true}); ; {
		page, err := s.API.QueryAlerts(ctx, r)
		if err != nil || len(page.Items) == 0 {
			return all, err
		}
		all = append(all, page.Items...)
		r.After = federation.AlertFilter{}.Position(all[len(all)-1])
	}
}

// work lets a person take and close some alerts of a query, with a note and a case, and changes a feed.
func (s Site) work(ctx context.Context, peer Site, query, person string) error {
	all, err := s.find(ctx, query)
	if err != nil {
		return err
	}
	var feed []ask.IndicatorInput
	var ids []string
	for i := 0; i < len(all); i += workedEvery {
		id := all[i].ID
		_, taken := s.API.AppendTimeline(ctx, id, ask.TimelineInput{Kind: federation.EntryOwner, Owner: &person})
		_, noted := s.API.AppendTimeline(ctx, id, ask.TimelineInput{Kind: federation.EntryNote, Text: "A known scanner."})
		_, closed := s.API.Update(ctx, id, federation.AlertPatch{Status: federation.FalsePositive})
		if err := errors.Join(taken, noted, closed); err != nil {
			return err
		}
		ids, feed = append(ids, id), append(feed, ask.IndicatorInput{Value: fmt.Sprintf("%s-%d.bad.example", person, i)})
	}
	c, err := s.API.OpenCase(ctx, ask.NewCase{Title: "Scans", Alerts: ids[:min(len(ids), 5)]})
	if err != nil {
		return err
	}
	_, invited := s.API.AppendToCase(ctx, c.ID, ask.CaseInput{Kind: federation.EntryInvited, Site: peer.ID, Confirm: true})
	_, closed := s.API.AppendToCase(ctx, c.ID,
		ask.CaseInput{Kind: federation.EntryChanged, Change: &federation.ChangedBody{Closed: new(true)}})
	_, listed := s.API.ImportIndicators(ctx, ask.IndicatorImport{List: "daily", Items: feed})
	_, changed := s.API.ImportIndicators(ctx, ask.IndicatorImport{List: "daily", Items: feed[len(feed)/2:]})
	return errors.Join(invited, closed, listed, changed)
}

// close resolves the open alerts that the site has raised.
func (s Site) close(ctx context.Context) error {
	for u := (ask.MatchingUpdate{Query: "status:open origin:local", Status: federation.Resolved}); ; {
		done, err := s.API.UpdateMatching(ctx, u)
		if u.After = done.Next; err != nil || u.After == "" {
			return err
		}
	}
}

// leaveOpen raises the open alerts, and waits until the peer has their notes, and so all earlier entries.
func (s Site) leaveOpen(ctx context.Context, peer Site, owner string) error {
	source := "ongoing-" + string(s.ID)
	if err := s.raise(ctx, source, openPerSite, openPerSite); err != nil {
		return err
	}
	all, err := s.find(ctx, "source:"+source)
	for _, a := range all {
		if err == nil && owner != "" {
			_, err = s.API.AppendTimeline(ctx, a.ID, ask.TimelineInput{Kind: federation.EntryOwner, Owner: &owner})
		}
		if err == nil {
			_, err = s.API.AppendTimeline(ctx, a.ID, ask.TimelineInput{Kind: federation.EntryNote, Text: "Unexplained."})
		}
	}
	if err != nil {
		return err
	}
	return peer.Await(ctx, "unexplained source:"+source, openPerSite)
}

// Await waits until n alerts match a query.
func (s Site) Await(ctx context.Context, query string, n int) error {
	for {
		found, err := s.API.QueryAlerts(ctx, ask.QueryRequest{Query: query, Limit: 1, Brief: true})
		if err != nil || found.Total == n {
			return err
		}
		if err := backoff.Sleep(ctx, 50*time.Millisecond); err != nil {
			return fmt.Errorf("%s has %d alerts with %q, want %d: %w", s.ID, found.Total, query, n, err)
		}
	}
}
