package store_test

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/store/audiencedb"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/internal/store/upkeep"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// lostRun is one random history of a mesh that loses an origin. It derives what each site may have from its own model
// of the gates.
type lostRun struct {
	*lostMesh
	random  *rand.Rand
	alerts  []*modelAlert
	gate    map[federation.SiteID]int // index in modelGates
	holds   bool
	revoked []federation.SiteID
	// witness is the last site that has heard from the origin. It is neither restored nor revoked afterwards.
	witness federation.SiteID
}

var modelGates = []federation.GateSetting{
	{}, {MinSeverity: federation.Critical}, {MinSeverity: federation.Low}, {ExceptSources: []string{"hr"}},
	{StripIOCs: []federation.IOCType{federation.IP}},
}

const strippingGate = 4

type modelAlert struct {
	federation.Alert
	isGone bool // retracted, relabelled or erased
	// admitted and whole have the sites to which the origin has ever admitted the alert, and its IOCs.
	admitted, whole map[federation.SiteID]bool
	// steady has the sites that were in its audience from the start, and whose gates have not changed.
	steady map[federation.SiteID]bool
}

func (r *lostRun) admits(a *modelAlert, site federation.SiteID) bool {
	g := modelGates[r.gate[site]]
	return !r.holds && a.TLP != federation.TLPRed && !slices.Contains(g.ExceptSources, a.Source) &&
		a.Severity.Rank() >= cmp.Or(g.MinSeverity, federation.High).Rank()
}

func pickOne[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

// stepAtOrigin changes the alerts or rules of the origin.
func (r *lostRun) stepAtOrigin() {
	ctx, s, peer := r.t.Context(), r.sites[lostOrigin], pickOne(r.random, lostSites[1:]...)
	switch n := r.random.IntN(20); {
	case r.holds && n < 10, n == 0:
		r.holds = !r.holds
	case n < 12 || len(r.alerts) == 0:
		a := &modelAlert{admitted: map[federation.SiteID]bool{}, whole: map[federation.SiteID]bool{}, steady: map[federation.SiteID]bool{}}
		a.Alert = r.raise(fmt.Sprint("alert ", len(r.alerts)),
			pickOne(r.random, federation.Low, federation.High, federation.High, federation.Critical), pickOne(r.random, "edr", "hr"),
			pickOne(r.random, federation.TLPRed, federation.TLPGreen, federation.TLPAmber, federation.TLPAmber, federation.TLPAmber))
		for _, site := range r.members {
			a.steady[site] = r.admits(a, site) && r.gate[site] != strippingGate
		}
		r.alerts = append(r.alerts, a)
	case n < 16:
		r.gate[peer] = r.random.IntN(len(modelGates))
		dbtest.Must(s.SetGate(ctx, peer, federation.Outbound, modelGates[r.gate[peer]], r.now()))(r.t)
		for _, a := range r.alerts {
			a.steady[peer] = false
		}
	default:
		r.withdraw(pickOne(r.random, r.alerts...))
	}
}

func (r *lostRun) withdraw(a *modelAlert) {
	ctx, s := r.t.Context(), r.sites[lostOrigin]
	if a.isGone || !r.view(lostOrigin, a.ID).hasAlert {
		return
	}
	a.isGone = true
	patch := pickOne(r.random, federation.AlertPatch{}, federation.AlertPatch{}, federation.AlertPatch{TLP: federation.TLPRed},
		federation.AlertPatch{Retraction: "a mistake"})
	if patch.Edits() {
		r.share(dbtest.Must(s.UpdateAlert(ctx, lostOrigin, a.ID, patch, r.now(), nil))(r.t))
		return
	}
	dbtest.Must(s.Erase(ctx, lostOrigin, upkeep.NewErasure{Target: federation.EraseAlert, ID: a.ID}, r.now()))(r.t)
	r.share(dbtest.Must(s.Alert(ctx, a.ID))(r.t))
	for peer := range r.backlog { // the origin is lost before it sends the next version
		r.backlog[peer] = slices.DeleteFunc(r.backlog[peer], func(s federation.SharedAlert) bool { return s.OriginID == a.ID })
	}
}

// stepAtSite lets any site work, or exchange something with another one.
func (r *lostRun) stepAtSite() {
	site, peer, last := pickOne(r.random, r.members...), pickOne(r.random, r.members...), lostSites[len(lostSites)-1]
	switch n := r.random.IntN(40); {
	case n < 2 && !r.has(last):
		r.join(last)
	case n == 2 && site == "paris" && site != r.witness:
		r.revoke(site)
	case n < 8 && site != r.witness:
		r.restore(site)
	case n < 20 && len(r.alerts) > 0:
		r.write(site, pickOne(r.random, r.alerts...).ID)
	case n < 30 && r.has(lostOrigin):
		r.pull(pickOne(r.random, site, "frankfurt"))
	case site == peer:
	case n < 30:
		r.fetch(site, peer, false)
	default:
		r.read(site, peer, true)
	}
}

func (r *lostRun) write(site federation.SiteID, id string) {
	v := r.view(site, id)
	own := slices.IndexFunc(v.notes, func(e federation.Entry) bool { return e.Site == site || site == lostOrigin })
	switch {
	case !v.hasAlert:
	case own >= 0 && r.random.IntN(2) == 0:
		order := upkeep.NewErasure{Target: federation.EraseEntry, ID: v.notes[own].ID}
		dbtest.Must(r.sites[site].Erase(r.t.Context(), site, order, r.now()))(r.t)
	default:
		r.note(site, id, r.random.IntN(5) == 0)
	}
}

func (r *lostRun) revoke(site federation.SiteID) {
	r.remove(site)
	r.revoked = append(r.revoked, site)
	for _, member := range r.members {
		r.check(r.sites[member].ReplaceRoster(r.t.Context(), "", meshdb.Roster{Revoked: r.revoked}, r.now()))
	}
}

func (r *lostRun) heartbeat() {
	dbtest.Must(r.sites[lostOrigin].SetHold(r.t.Context(), federation.HoldPolicy, r.holds, r.now()))(r.t)
	r.state()
}

// live plays the history up to the loss of the origin.
func (r *lostRun) live(endsInHold bool) {
	for range 60 {
		if r.random.IntN(3) == 0 {
			r.stepAtOrigin()
		} else {
			r.stepAtSite()
		}
		r.heartbeat()
		for _, a := range r.alerts {
			for _, site := range r.members {
				if r.admits(a, site) {
					a.admitted[site], a.whole[site] = true, a.whole[site] || r.gate[site] != strippingGate
				}
			}
		}
	}
	r.pull(pickOne[federation.SiteID](r.random, "frankfurt", "london"))
	r.holds = r.holds || endsInHold
	r.heartbeat()
	r.witness = pickOne(r.random, r.members[1:]...)
	r.read(r.witness, lostOrigin, true)
	r.pull(r.witness)
	r.loseOrigin()
}

// checkSafety checks for leaks and erased content, also while sites forward without the last news of the origin.
func (r *lostRun) checkSafety() {
	for _, site := range lostSites[1:] {
		for _, a := range r.alerts {
			v := r.view(site, a.ID)
			if (v.hasAlert || len(v.notes) > 0) && !a.admitted[site] || v.hasIOCs && !a.whole[site] {
				r.t.Errorf("%s has content of %q that the origin never admitted it to: %+v", site, a.Title, v)
			}
			if slices.ContainsFunc(v.notes, func(e federation.Entry) bool { return !e.TLP.Shareable() && e.Site != site }) {
				r.t.Errorf("%s has a note that was only for another site", site)
			}
			r.checkErased(a, site, v, site)
		}
	}
}

// checkErased checks the view of a site against the erasures that another one knows.
func (r *lostRun) checkErased(a *modelAlert, site federation.SiteID, v alertView, knower federation.SiteID) {
	for _, e := range dbtest.Must(r.sites[knower].EntriesAbout(r.t.Context(), federation.AboutAlert(lostOrigin, a.ID)))(r.t) {
		if b, ok := e.Erasure(); ok && (b.Entry == nil && (v.hasAlert || len(v.notes) > 0) || b.Entry != nil && v.hasNote(b.Entry.ID)) {
			r.t.Errorf("%s has the %s of %q, whose erasure %s knows", site, b.Target, a.Title, knower)
		}
	}
}

// heal lets all sites catch up, and then exchange everything. They must now follow the last rules of the origin.
func (r *lostRun) heal() {
	for range 2 { // a restored site notices this in the first round
		r.eachPair(func(site, peer federation.SiteID) { r.read(site, peer, false); r.fetch(site, peer, true) })
	}
	excluded := func() (content []string) {
		for _, site := range slices.Concat(r.members, r.revoked) {
			retracted := r.signed(audiencedb.SignedQuery{Own: site, Origin: lostOrigin, Peer: site, OnlyRetractions: true})
			for _, a := range r.alerts {
				v := r.view(site, a.ID)
				isExcluded := !r.admits(a, site) || !r.has(site)
				if v.hasAlert && (isExcluded || slices.ContainsFunc(retracted, func(h federation.Held) bool { return h.ID == a.ID })) {
					content = append(content, fmt.Sprintf("%s at %s", a.Title, site))
				}
				for _, e := range v.notes {
					if isExcluded && e.Site != site {
						content = append(content, fmt.Sprintf("note %s about %s at %s", e.ID, a.Title, site))
					}
				}
			}
		}
		return content
	}
	before := excluded()
	r.eachPair(func(site, peer federation.SiteID) { r.fetch(site, peer, false) })
	r.eachPair(func(site, peer federation.SiteID) { r.read(site, peer, true) })
	for _, site := range r.revoked {
		r.fetch(site, "frankfurt", false)
		r.read(site, "frankfurt", true)
	}
	for _, content := range excluded() {
		if !slices.Contains(before, content) {
			r.t.Errorf("the last rules of the origin exclude %s", content)
		}
	}
}

// checkAgreement compares the sites after heal, and returns the number of compared alerts and notes.
func (r *lostRun) checkAgreement() (compared int) {
	for _, a := range r.alerts {
		views := map[federation.SiteID]alertView{}
		for _, site := range r.members {
			views[site] = r.view(site, a.ID)
		}
		r.eachPair(func(site, peer federation.SiteID) {
			r.checkErased(a, site, views[site], peer)
			if r.holds || a.isGone || !a.steady[site] || !a.steady[peer] || !views[peer].hasAlert {
				return
			}
			if compared += 1 + len(views[peer].notes); isLostHub(peer) && !views[site].hasAlert {
				r.t.Errorf("%s lacks %q, which %s has", site, a.Title, peer)
			}
			for _, e := range views[peer].notes {
				if e.TLP.Shareable() && !views[site].hasNote(e.ID) && !slices.Contains(r.revoked, e.Site) {
					r.t.Errorf("%s lacks a note of %s about %q, which %s has", site, e.Site, a.Title, peer)
				}
			}
		})
	}
	return compared
}

var lostSeeds = flag.Int("lostseeds", 8, "number of random histories with a lost origin on SQLite")

func lostOriginLeaksNothingAndSitesAgree(t *testing.T, f dbtest.Fixture) {
	seeds, compared := *lostSeeds, 0
	if !strings.HasPrefix(f.DSN, "sqlite:") {
		seeds = 1
	}
	for seed := range uint64(seeds) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			r := &lostRun{
				lostMesh: newLostMesh(t, f, len(lostSites)-1), random: rand.New(rand.NewPCG(seed+1, 1)), gate: map[federation.SiteID]int{},
			}
			r.live(seed%4 == 3)
			for range r.random.IntN(40) {
				r.stepAtSite()
			}
			r.checkSafety()
			r.heal()
			r.checkSafety()
			compared += r.checkAgreement()
		})
	}
	if compared == 0 {
		t.Error("no history has left an alert for two sites")
	}
}
