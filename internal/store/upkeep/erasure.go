package upkeep

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/kit/uuids"
	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/audiencedb"
	"github.com/auroramesh/auroramesh/internal/store/casedb"
	"github.com/auroramesh/auroramesh/internal/store/deliverydb"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// NewErasure is the order of a person to erase content.
type NewErasure struct {
	Target federation.ErasureTarget
	ID     string // of the entry or of the alert at this site, or the STIX ID of the indicator
	Reason string
	// ThisSiteOnly erases only the copy of this site, which needs no right to the content.
	ThisSiteOnly bool
}

// Erase removes content from the tables of this site, and writes the erasure for the other sites. The author is the
// person whose request ctx serves. If this site has ordered the same erasure before, Erase returns that one.
func (s Tables) Erase(ctx context.Context, own federation.SiteID, n NewErasure,
	at time.Time) (federation.Erasure, error) {
	var id string
	var warnings []string
	err := s.db.Write(ctx, "erasing "+n.ID, func(ctx context.Context, tx bun.Tx) (err error) {
		if n.Target == federation.EraseIndicator {
			id, err = orderIndicator(ctx, tx, own, n, at)
			return err
		}
		about, err := aboutOf(ctx, tx, own, n)
		if err != nil {
			return err
		}
		return withEraser(ctx, tx, own, about, at, func(x *eraser) (err error) {
			if warnings, err = x.remainingIndicators(ctx, n); err != nil {
				return err
			}
			if id, err = x.order(ctx, about, n); err == nil && n.Target == federation.EraseAlert {
				err = x.orderCopies(ctx, about, n, func(federation.Entry) bool { return true })
			}
			if x.remaining > 0 {
				warnings = append(warnings, federation.ErasureFileRemains)
			}
			return err
		})
	})
	if err != nil {
		return federation.Erasure{}, err
	}
	erasure, err := s.Erasure(ctx, own, id)
	erasure.Warning = strings.Join(warnings, " ")
	return erasure, err
}

// aboutOf returns the alert or case with the content of an order.
func aboutOf(ctx context.Context, tx bun.Tx, own federation.SiteID, n NewErasure) (string, error) {
	if n.Target != federation.EraseEntry {
		row, err := alertdb.Lock(ctx, tx, n.ID)
		if fault.Is(err, fault.NotFound) {
			return aboutMissing(ctx, tx, own, n.ID)
		}
		return federation.AboutOf(own, row.Alert()), err
	}
	row, isStored, err := logdb.Find(ctx, tx, n.ID)
	if err == nil && !isStored {
		err = fault.New(fault.NotFound, "entry %q not found at this site. If retention has deleted it, erase its whole "+
			"alert, or let each peer erase its own copy", n.ID)
	}
	return row.About, err
}

// aboutMissing returns an alert that this site does not store. An ID of the form SITE/ID names a local alert of which
// the site has no trace, because it was restored or an older version has deleted the alert.
func aboutMissing(ctx context.Context, tx bun.Tx, own federation.SiteID, id string) (string, error) {
	if local, ok := strings.CutPrefix(id, string(own)+"/"); ok && uuids.IsValid(local) {
		local = strings.ToLower(local)
		return federation.AboutAlert(own, local), checkNoCopy(ctx, tx, own, local)
	}
	if isDeleted, err := deliverydb.IsDeleted(ctx, tx, id); err != nil || isDeleted {
		return federation.AboutAlert(own, id), err
	}
	return aboutSigned(ctx, tx, own, id)
}

// checkNoCopy returns an error if an ID is that of a stored alert of a peer.
func checkNoCopy(ctx context.Context, tx bun.Tx, own federation.SiteID, id string) error {
	sites, err := meshdb.ReadSites(ctx, tx, own)
	var hashes, origins []string
	for _, s := range sites {
		hashes = append(hashes, federation.ReplayHash(s.ID, id))
	}
	if err == nil {
		err = tx.NewSelect().Model((*alertdb.Row)(nil)).Column("origin_site").Where("(origin_site <> '') IS TRUE").
			Where("?", alertdb.IsAmong([]string{id}, hashes)).Scan(ctx, &origins)
	}
	if err == nil && len(origins) > 0 {
		err = fault.New(fault.Conflict, "the alert %s was raised at %s, not at %s: erase it there", id, origins[0], own)
	}
	return err
}

// aboutSigned returns the alert with a signed message at this site. A hub has one even if its inbound gate has rejected
// the alert, or retention has deleted it.
func aboutSigned(ctx context.Context, tx bun.IDB, own federation.SiteID, id string) (string, error) {
	switch abouts, err := audiencedb.FindSigned(ctx, tx, id); {
	case err != nil:
		return "", err
	case len(abouts) == 0:
		return "", fault.New(fault.NotFound, "alert %q not found at this site. If its origin was retired or rebuilt, %s. "+
			"If this site has raised and deleted it, use %s/ID with the ID that it had here", id, eraseAtEachSite, own)
	case len(abouts) > 1:
		return "", fault.New(fault.Conflict, "alerts of several sites have the ID %q: use the other ID of the alert, "+
			"which `auroramesh alerts show` prints at a peer of its origin", id)
	default:
		return abouts[0], nil
	}
}

// eraseAtEachSite says how to erase the content of a former site.
const eraseAtEachSite = "each site can erase its own copy, including the signed copies at the primary and the standby"

// order writes an erasure unless it exists, removes its content, and returns its ID.
func (x *eraser) order(ctx context.Context, about string, n NewErasure) (string, error) {
	entries, err := logdb.EntriesAbout(ctx, x.tx, about)
	if err != nil {
		return "", err
	}
	b, label, err := x.newErasure(ctx, about, entries, n)
	if err != nil {
		return "", err
	}
	if id := x.findErasure(entries, b, label); id != "" {
		return id, nil
	}
	return x.write(ctx, about, b, label)
}

// findErasure returns the ID of an erasure of this site that replaces one with the given body and label, or "".
func (x *eraser) findErasure(entries []federation.Entry, b federation.ErasureBody, label federation.TLP) string {
	for _, e := range entries {
		was, isErasure := e.Erasure()
		isSame := isErasure && e.Site == x.own && was.Target == b.Target && (b.Entry == nil || was.Entry.ID == b.Entry.ID)
		reachesAsFar := e.TLP.Shareable() || !label.Shareable() && (was.IsForAll || !b.IsForAll)
		if isSame && reachesAsFar {
			return e.ID
		}
	}
	return ""
}

// write writes an erasure, removes its content, and returns its ID.
func (x *eraser) write(ctx context.Context, about string, b federation.ErasureBody,
	label federation.TLP) (string, error) {
	body, err := federation.Marshal(b)
	if err != nil {
		return "", fmt.Errorf("encoding an erasure: %w", err)
	}
	e, err := logdb.Append(ctx, x.tx, x.head, x.own,
		federation.Entry{Kind: federation.EntryErasure, About: about, TLP: label, Body: body}, x.at)
	if err != nil {
		return "", err
	}
	if err := x.erase(ctx, e); err != nil {
		return "", err
	}
	return e.ID, x.record(ctx, e)
}

// newErasure returns the body and the label of the erasure for an order. The entries are those about the same thing.
func (x *eraser) newErasure(ctx context.Context, about string, entries []federation.Entry,
	n NewErasure) (b federation.ErasureBody, label federation.TLP, err error) {
	b = federation.ErasureBody{Target: n.Target, Reason: n.Reason}
	c, isCase := federation.MergeCase(entries)
	_, _, isAlert := federation.Entry{About: about}.Alert()
	mayHaveLeft := !isAlert || x.alert == nil || x.alert.MayHaveLeft()
	if n.Target == federation.EraseEntry {
		i := slices.IndexFunc(entries, func(e federation.Entry) bool { return e.ID == n.ID })
		if i < 0 {
			return b, "", fault.New(fault.NotFound, "entry %q not found at this site", n.ID)
		}
		if b.Entry, err = erasable(entries[i], entries); err != nil {
			return b, "", err
		}
		mayHaveLeft = mayHaveLeft && b.Entry.TLP.Shareable()
	}
	switch {
	case n.ThisSiteOnly || !mayHaveLeft:
		b.IsForAll = !n.ThisSiteOnly && (b.Entry == nil || b.Entry.TLP.Shareable())
		return b, federation.TLPAmberStrict, nil
	case !b.MayErase(x.own, about, c.Owner):
		return b, "", x.lacksRight(ctx, about, b, c.Owner)
	case isCase:
		return b, c.TLP, nil
	}
	return b, federation.DefaultTLP, nil
}

// lacksRight returns the error for an erasure that the peers would not obey. It names the sites that can order it. The
// parameter owner is the owner of the case, or empty.
func (x *eraser) lacksRight(ctx context.Context, about string, b federation.ErasureBody,
	owner federation.SiteID) error {
	origin, _, isAlert := federation.Entry{About: about}.Alert()
	storedAt := x.at // a rebuild deletes the signed messages of the former site
	if x.alert != nil {
		storedAt = x.alert.CreatedAt
	}
	var who []string
	if !isAlert {
		who = append(who, string(owner)+", which owns the case")
	} else if isFormer, err := meshdb.IsFormerOrigin(ctx, x.tx, origin, storedAt); err != nil {
		return err
	} else if !isFormer {
		who = append(who, string(origin)+", which raised the alert")
	}
	if b.Entry != nil && b.Entry.Site != origin && b.Entry.Site != owner {
		who = append(who, string(b.Entry.Site)+", which wrote the entry")
	}
	conflict := fault.New(fault.Conflict, "only %s, can erase this at all sites: ask there", strings.Join(who, ", or "))
	if len(who) == 0 {
		conflict = fault.New(fault.Conflict, "no site can erase this for the others, because %s was retired or rebuilt "+
			"after it raised the alert: %s", origin, eraseAtEachSite)
	}
	conflict.Fields = []fault.Field{{Name: "this_site_only", Allowed: "set it to erase the copy of this site"}}
	return conflict
}

// erasable returns the remaining fields of an entry. If it is erased already, they are in its erasure.
func erasable(e federation.Entry, entries []federation.Entry) (*federation.ErasedEntry, error) {
	for _, other := range entries {
		if b, ok := other.Erasure(); ok && e.IsErased() && b.Entry != nil && b.Entry.ID == e.ID {
			return b.Entry, nil
		}
	}
	return e.Erasable()
}

// orderCopies erases the selected copies of an alert in all cases.
func (x *eraser) orderCopies(ctx context.Context, about string, n NewErasure,
	selected func(federation.Entry) bool) error {
	var cases []string
	if err := x.tx.NewSelect().Model((*casedb.CaseAlertRow)(nil)).Distinct().Column("case_id").
		Where("about IN (?, ?)", about, casedb.AboutRemoved(about)).Scan(ctx, &cases); err != nil {
		return err
	}
	inCase := *x
	inCase.alert, inCase.key = nil, ""
	for _, id := range cases {
		entries, err := casedb.CaseEntries(ctx, x.tx, id)
		if err != nil {
			return err
		}
		for _, e := range entries {
			var b federation.CaseAlertBody
			if e.Kind != federation.EntryCaseAlert || json.Unmarshal(e.Body, &b) != nil || b.Origin != e.Site ||
				b.Copy == nil && !e.IsErased() || federation.AboutAlert(b.Origin, b.ID) != about || !selected(e) {
				continue
			}
			n.Target, n.ID = federation.EraseEntry, e.ID
			if _, err := inCase.order(ctx, e.About, n); err != nil {
				return err
			}
		}
	}
	return nil
}

// Erasure returns an erasure that was ordered at this site, with its state at each site that may have the content.
func (s Tables) Erasure(ctx context.Context, own federation.SiteID, id string) (erasure federation.Erasure, err error) {
	err = s.db.Read(ctx, "reading the erasure "+id, func(ctx context.Context, tx bun.Tx) error {
		stored, _, err := logdb.Find(ctx, tx, id)
		e := stored.Entry()
		b, isErasure := e.Erasure()
		switch {
		case err != nil:
			return err
		case !isErasure:
			return fault.New(fault.NotFound, "erasure %q not found at this site", id)
		case e.Site != own:
			return fault.New(fault.NotFound, "the erasure %s was ordered at %s: only that site gets the results", id, e.Site)
		}
		row := logdb.ErasureRow{ID: id}
		if err := tx.NewSelect().Model(&row).WherePK().Scan(ctx); err != nil {
			return err
		}
		here := federation.SiteErasure{Site: own, State: federation.ErasureWaiting, At: row.FirstAt.Pointer()}
		if here.At != nil {
			here.State = federation.ErasureConfirmed
			if here.Remains, err = s.remainsIn(ctx, tx); err != nil {
				return err
			}
		}
		erasure = federation.Erasure{
			ID: id, Target: b.Target, About: e.About, Reason: b.Reason, Person: e.Person, At: e.At,
			Sites: []federation.SiteErasure{here},
		}
		peers, err := statesAtPeers(ctx, tx, e)
		erasure.Sites = append(erasure.Sites, peers...)
		return err
	})
	return erasure, sqldb.Failed("reading the erasure "+id, err)
}

// statesAtPeers returns the state of an erasure of this site at each peer that receives it or its extension.
func statesAtPeers(ctx context.Context, tx bun.Tx, e federation.Entry) (states []federation.SiteErasure, err error) {
	extension, isExtended, err := logdb.Find(ctx, tx, logdb.ExtensionID(e.ID))
	if err != nil {
		return nil, err
	}
	if isExtended {
		e = extension.Entry()
	}
	sites, err := meshdb.ReadSites(ctx, tx, e.Site)
	if err != nil {
		return nil, err
	}
	results, err := logdb.EntriesAbout(ctx, tx, federation.AboutErasure(e.Site, e.ID))
	if err != nil {
		return nil, err
	}
	caseID, _ := e.Case()
	participants, err := casedb.SitesOf(ctx, tx, []string{caseID})
	if err != nil {
		return nil, err
	}
	rebuilt, err := meshdb.ReadRebuilds(ctx, tx)
	if len(rebuilt) > 0 && len(participants[caseID]) > 0 {
		var entries []federation.Entry
		entries, err = casedb.CaseEntries(ctx, tx, caseID)
		lacking := rebuilt.LackingCase(entries)
		sites = slices.DeleteFunc(sites, func(s federation.Site) bool { return slices.Contains(lacking, s.ID) })
	}
	for _, peer := range sites {
		participates := func(id string) bool { return slices.Contains(participants[id], peer.ID) }
		if peer.ID != e.Site && e.MayReceive(e.Site, peer.ID, nil, participates) {
			states = append(states, federation.ErasureStateAt(peer, results))
		}
	}
	return states, err
}
