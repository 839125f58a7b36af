//go:build linux

package faults_test

import (
	"context"
	"fmt"
	"time"
	"uuid"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// cases lets a site work on cases until ctx ends: four times per second, it opens a case, or does something that the state of
// an existing case permits. It records in e the invitations that a restore can undo.
func (l *load) cases(ctx context.Context, n *node, sites []*node, e *expected) {
	for i := 0; backoff.Sleep(ctx, l.scaled(250*time.Millisecond)) == nil; i++ {
		peer := federation.SiteID(sites[l.draw(len(sites))].id)
		page, err := n.api.Cases(ctx, ask.CaseQuery{Status: ask.CasesAll})
		if err != nil {
			continue
		}
		id := uuid.New().String()
		if page.Total < 3 || page.Total < 30 && l.draw(10) == 0 {
			_, err = n.api.OpenCase(context.WithoutCancel(ctx), ask.NewCase{ID: id, Title: fmt.Sprintf("%s: case %d of %s", l.name, i, n.id)})
		} else {
			c := page.Items[l.draw(len(page.Items))]
			in := l.step(federation.SiteID(n.id), peer, c)
			in.ID = id
			phase := n.backups.phase.Load()
			_, err = n.api.AppendToCase(context.WithoutCancel(ctx), c.ID, in)
			if invites := in.Kind == federation.EntryInvited || in.Kind == federation.EntryOffered; invites &&
				!n.backups.isSafe(phase) {
				e.add("invited", string(peer), c.ID)
			}
		}
		if err != nil { // the site is down, or has received another entry meanwhile
			continue
		}
		l.mu.Lock()
		l.noted[n.id] = append(l.noted[n.id], id)
		l.mu.Unlock()
	}
}

func (l *load) draw(n int) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.random.IntN(n)
}

// step returns an entry that the state of a case permits at the site own.
func (l *load) step(own, peer federation.SiteID, c federation.Case) ask.CaseInput {
	note := ask.CaseInput{Kind: federation.EntryNote, Text: "a note of " + string(own)}
	isOpen := c.Offer != nil && c.Offer.State == federation.OfferOpen
	switch chance := l.draw(4); {
	case chance == 0:
		return note
	case c.Closed && c.Owner == own:
		// A request that has timed out may still open the case first. The site writes no entry for a request that changes
		// nothing, so this one also sets a new summary.
		return ask.CaseInput{Kind: federation.EntryChanged, Change: &federation.ChangedBody{
			Closed: new(false), Summary: new(uuid.New().String()),
		}}
	case c.Closed:
		return note
	case isOpen && c.Offer.To == own && chance == 1:
		return ask.CaseInput{Kind: federation.EntryRejected, Reason: "no time"}
	case isOpen && c.Offer.To == own:
		return ask.CaseInput{Kind: federation.EntryAccepted}
	case isOpen && c.Owner == own && !c.Offer.Withdrawn && chance == 1:
		return ask.CaseInput{Kind: federation.EntryWithdrawn}
	case !isOpen && c.Owner == own && chance == 1:
		return ask.CaseInput{Kind: federation.EntryChanged, Change: &federation.ChangedBody{Closed: new(true)}}
	case !isOpen && c.Owner == own && peer != own:
		return ask.CaseInput{Kind: federation.EntryOffered, Offer: &federation.OfferBody{
			To: peer, Assessment: "one host", LastAction: "isolated", NextStep: "memory image", Blockers: "none",
		}}
	case !c.Participates(peer):
		return ask.CaseInput{Kind: federation.EntryInvited, Site: peer}
	}
	return note
}
