package tour

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Names returns the names of the sites that the tour needs. The first is the primary, and the second the standby.
func Names() []string { return []string{"Frankfurt", "London", "New York", "Singapore", "Osaka"} }

// The positions of the sites in [Names].
const frankfurt, london, newYork, singapore, osaka = 0, 1, 2, 3, 4

// analysts contains the people who write at the sites.
var analysts = map[int]string{frankfurt: "Jonas", london: "Priya"}

// stepTimeout limits the wait for the result of a step, which takes a few seconds on an idle machine.
const stepTimeout = time.Minute

// Step is a result that the tour has observed.
type Step struct {
	Number, Total int // Number starts at 1
	Text          string
	URL           string // the page of a console that shows the result
}

type site struct {
	*apiclient.Client
	id federation.SiteID
}

type tour struct {
	lines   *linkproxy.Control
	sites   []site
	waiting federation.Alert // raised at Singapore while it is cut off
}

// Run plays the tour on the sites of lines, which must be those of [Names] and have no alerts. It calls show after each
// step, and continues when show returns. It heals its lines also after an error.
func Run(ctx context.Context, lines *linkproxy.Control, show func(Step) error) (err error) {
	all, err := lines.Lines(ctx)
	if err != nil {
		return err
	}
	t := &tour{lines: lines}
	for i, end := range all.Sites {
		client, err := apiclient.New(end.API, apiclient.Person(analysts[i]))
		if err != nil {
			return err
		}
		t.sites = append(t.sites, site{client, federation.SiteID(end.Site)})
	}
	defer func() {
		if err != nil {
			ctx := context.WithoutCancel(ctx)
			err = errors.Join(err, t.setLine(ctx, frankfurt, linkproxy.LinePass), t.setLine(ctx, london, linkproxy.LinePass))
		}
	}()
	steps := []struct {
		run  func(context.Context) (text string, err error)
		site int
		path string
	}{
		{t.connect, frankfurt, "/mesh"},
		{t.beginAttack, frankfurt, "/alerts"},
		{t.spreadAttack, frankfurt, "/alerts"},
		{t.sprayPasswords, frankfurt, "/alerts"},
		{t.openCase, frankfurt, "/cases"},
		{t.search, frankfurt, "/search?sites=all&value=" + attacker},
		{t.cutFirstLine, frankfurt, "/mesh"},
		{t.cutSecondLine, frankfurt, "/mesh"},
		{t.workWithoutOrigin, frankfurt, "/alerts?origin=" + string(t.sites[singapore].id)},
		{t.raiseAlone, singapore, "/deliveries"},
		{t.heal, frankfurt, "/alerts"},
	}
	for i, s := range steps {
		stepCtx, cancel := context.WithTimeout(ctx, stepTimeout)
		text, err := s.run(stepCtx)
		cancel()
		if err != nil {
			return fmt.Errorf("step %d: %w", i+1, err)
		}
		if err := show(Step{i + 1, len(steps), text, t.sites[s.site].Base() + s.path}); err != nil {
			return err
		}
	}
	return nil
}

func (t *tour) connect(ctx context.Context) (string, error) {
	return "All 5 sites are connected. Frankfurt is the primary, London the standby.", t.awaitConnected(ctx, frankfurt)
}

func (t *tour) beginAttack(ctx context.Context) (string, error) {
	return "New York detects a fake updater. Its alerts are in the queue of every site.", t.share(ctx, firstAlerts)
}

func (t *tour) spreadAttack(ctx context.Context) (string, error) {
	return "The attack reaches London, Singapore and Frankfurt. Every site sees all of it.", t.share(ctx, laterAlerts)
}

func (t *tour) sprayPasswords(ctx context.Context) (string, error) {
	all := sprayingAlerts()
	return fmt.Sprintf("The attacker tries a password on %d hosts in London. Their alerts take one row.", len(all)),
		t.share(ctx, all)
}

func (t *tour) openCase(ctx context.Context) (string, error) {
	beacons, err := t.sites[frankfurt].QueryAlerts(ctx, ask.QueryRequest{Query: "title:beacon"})
	if err != nil {
		return "", err
	}
	n := ask.NewCase{Title: "Fake updater", Sites: []federation.SiteID{t.sites[london].id, t.sites[newYork].id}}
	for _, a := range beacons.Items {
		n.Alerts = append(n.Alerts, a.ID)
	}
	if _, err := t.sites[frankfurt].OpenCase(ctx, n); err != nil {
		return "", err
	}
	err = await(ctx, "London has the case", func() (bool, error) {
		all, err := t.sites[london].Cases(ctx, ask.CaseQuery{})
		return len(all.Items) > 0, err
	})
	return "Frankfurt opens a case for both beacons, and invites London and New York.", err
}

func (t *tour) search(ctx context.Context) (string, error) {
	if _, err := t.raise(ctx, minorAlert); err != nil {
		return "", err
	}
	err := await(ctx, "a search counts an alert that Osaka does not share", func() (bool, error) {
		result, err := t.sites[frankfurt].Search(ctx, ask.SearchQuery{Value: attacker, Site: ask.AllSites})
		return slices.ContainsFunc(result.Items, func(f federation.Found) bool {
			return f.Site == t.sites[osaka].id && f.NotShared != nil && *f.NotShared > 0
		}), err
	})
	return "A search also counts an unshared alert at Osaka.", err
}

func (t *tour) cutFirstLine(ctx context.Context) (string, error) {
	if err := t.setLine(ctx, frankfurt, linkproxy.LineCut); err != nil {
		return "", err
	}
	return "The line from Singapore to Frankfurt is cut. Singapore has moved to London.", t.awaitConnected(ctx, london)
}

func (t *tour) cutSecondLine(ctx context.Context) (text string, err error) {
	if err := t.setLine(ctx, london, linkproxy.LineCut); err != nil {
		return "", err
	}
	err = await(ctx, "Frankfurt reports that Singapore is cut off", func() (bool, error) {
		top, err := t.sites[frankfurt].Topology(ctx)
		text = fmt.Sprintf("Its line to London is cut too. Frankfurt reports %q.", top.Summary)
		return slices.ContainsFunc(top.Findings, func(f federation.MeshFinding) bool {
			return f.Subject == t.sites[singapore].id && f.Kind == federation.FindingCutOff
		}), err
	})
	return text, err
}

// workWithoutOrigin lets London and Frankfurt write about the alert that Singapore raised before it was cut off.
func (t *tour) workWithoutOrigin(ctx context.Context) (string, error) {
	work := map[int]ask.TimelineInput{
		london:    {Kind: federation.EntryOwner, TakeOver: true},
		frankfurt: {Kind: federation.EntryNote, Text: "Do not reboot sin-file-02: we need an image of its memory."},
	}
	filter := ask.AlertFilter{Source: federation.FederatedSource + string(t.sites[singapore].id)}
	copies := map[int]string{}
	var written []string
	for i, input := range work {
		page, err := t.sites[i].Alerts(ctx, filter)
		if err != nil {
			return "", err
		}
		n := slices.IndexFunc(page.Items, func(a federation.Alert) bool { return a.Title == uploadTitle })
		if n < 0 {
			return "", fmt.Errorf("%s lacks the alert %q", t.sites[i].id, uploadTitle)
		}
		copies[i] = page.Items[n].ID
		e, err := t.sites[i].AppendTimeline(ctx, copies[i], input)
		if err != nil {
			return "", err
		}
		written = append(written, e.ID)
	}
	for i, id := range copies {
		err := await(ctx, Names()[i]+" has the note and the owner", func() (bool, error) {
			all, err := t.sites[i].Timeline(ctx, id)
			found := slices.DeleteFunc(all.Items, func(e ask.TimelineEntry) bool { return !slices.Contains(written, e.ID) })
			return len(found) == len(written), err
		})
		if err != nil {
			return "", err
		}
	}
	return "London and Frankfurt work together on an alert of Singapore.", nil
}

func (t *tour) raiseAlone(ctx context.Context) (_ string, err error) {
	if t.waiting, err = t.raise(ctx, ransomwareAlert); err != nil {
		return "", err
	}
	err = await(ctx, "the alert of Singapore is queued for all peers", func() (bool, error) {
		all, err := t.sites[singapore].AlertDeliveries(ctx, t.waiting.ID)
		queued := slices.DeleteFunc(all.Deliveries, func(d federation.AlertDelivery) bool {
			return d.State != federation.DeliveryQueued
		})
		return len(queued) == len(t.sites)-1, err
	})
	return "Singapore works alone and detects ransomware. The alert waits for 4 sites.", err
}

// heal heals the line to the standby last, because Singapore would otherwise stay there for another minute.
func (t *tour) heal(ctx context.Context) (string, error) {
	if err := t.setLine(ctx, frankfurt, linkproxy.LinePass); err != nil {
		return "", err
	}
	if err := t.awaitArrival(ctx, singapore, t.waiting); err != nil {
		return "", err
	}
	if err := t.setLine(ctx, london, linkproxy.LinePass); err != nil {
		return "", err
	}
	return "The lines are healed. Every site has the ransomware alert, exactly once.", t.awaitConnected(ctx, frankfurt)
}

// setLine changes the line between Singapore and a hub.
func (t *tour) setLine(ctx context.Context, hub int, mode linkproxy.LineMode) error {
	_, err := t.lines.Set(ctx, federation.LinkID(t.sites[hub].id, t.sites[singapore].id), linkproxy.Setting{Mode: mode})
	return err
}

func (t *tour) raise(ctx context.Context, d detection) (federation.Alert, error) {
	raised, err := t.sites[d.site].RaiseRecord(ctx, d.record())
	return raised.Alert, err
}

// share raises alerts, and waits until all sites have them.
func (t *tour) share(ctx context.Context, all []detection) error {
	for _, d := range all {
		a, err := t.raise(ctx, d)
		if err != nil {
			return err
		}
		if err := t.awaitArrival(ctx, d.site, a); err != nil {
			return err
		}
	}
	return nil
}

// awaitArrival waits until each peer of the origin has exactly one copy of an alert.
func (t *tour) awaitArrival(ctx context.Context, origin int, a federation.Alert) error {
	filter := ask.AlertFilter{Source: federation.FederatedSource + string(t.sites[origin].id)}
	for i, s := range t.sites {
		if i == origin {
			continue
		}
		err := await(ctx, fmt.Sprintf("%s has the alert %q", s.id, a.Title), func() (bool, error) {
			page, err := s.Alerts(ctx, filter)
			copies := slices.DeleteFunc(page.Items, func(c federation.Alert) bool { return c.Origin.AlertID != a.ID })
			return len(copies) == 1, err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// awaitConnected waits until Frankfurt shows all sites without a finding, both hubs in their roles, and Singapore at
// the given hub.
func (t *tour) awaitConnected(ctx context.Context, hub int) error {
	return await(ctx, "all sites are connected, and Singapore uses "+Names()[hub], func() (bool, error) {
		top, err := t.sites[frankfurt].Topology(ctx)
		shown := map[federation.SiteID]federation.Site{}
		for _, s := range top.Sites {
			shown[s.ID] = s
		}
		return len(top.Links) == len(t.sites)-1 && len(top.Findings) == 0 &&
			shown[t.sites[frankfurt].id].Role == federation.RolePrimary &&
			shown[t.sites[london].id].Role == federation.RoleStandby &&
			shown[t.sites[singapore].id].Hub == t.sites[hub].id, err
	})
}

// await calls check until it returns true or an error, or ctx ends.
func await(ctx context.Context, condition string, check func() (bool, error)) error {
	for {
		ok, err := check()
		if err == nil && ok {
			return nil
		}
		if err == nil {
			err = backoff.Sleep(ctx, 100*time.Millisecond)
		}
		if err != nil {
			return fmt.Errorf("waiting until %s: %w", condition, err)
		}
	}
}
