// Package timeline returns the timelines of alerts and cases and adds entries to them. The entries are stored in the
// site log, from which the function sitelog of each peer reads them. It also applies erasures.
package timeline

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/auroramesh/auroramesh/internal/admin"
	"github.com/auroramesh/auroramesh/internal/alert/assignment"
	"github.com/auroramesh/auroramesh/internal/kit/badfield"
	"github.com/auroramesh/auroramesh/internal/sharing/outbox"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// Config contains the settings of the function.
type Config struct {
	// IgnoresPeerClosures is set if an owner at a peer cannot close the alerts of this site. An assignment then warns.
	IgnoresPeerClosures bool
}

// New returns the timeline function for the site to which bus is connected.
func New(c Config, st *store.Store, bus *function.Bus, log *slog.Logger, now func() time.Time) function.Function {
	t := timeline{Config: c, store: tablesOf(st), bus: bus, log: log, now: now}
	t.takenBack, t.hasRetried = new(atomic.Int64), new(atomic.Bool)
	return function.Function{
		Name:        "timeline",
		Description: "Returns the timelines of alerts and cases, adds entries to them, and erases content.",
		Triggers: []function.Trigger{
			function.Reply(ask.Timeline, t.entries),
			function.Reply(ask.AppendTimeline, t.append),
			function.Reply(admin.AssignAll, t.assignAll),
			function.Reply(admin.CheckOwner, t.checkOwner),
			function.Reply(admin.CheckPeerOwner(ask.AnyPeer), t.answerOwner, function.Parallel(1)),
			function.Reply(ask.Cases, t.cases),
			function.Reply(ask.GetCase, t.getCase),
			function.Reply(ask.CaseTimeline, t.caseEntries),
			function.Reply(ask.CaseValues, t.caseValues),
			function.Reply(ask.OpenCase, t.openCase),
			function.Reply(ask.AppendToCase, t.appendToCase),
			function.Reply(ask.Erase, t.erase),
			function.Reply(ask.GetErasure, t.erasure),
			function.OnDue(time.Minute, t.applyErasures, function.Named("erasures"), function.Timeout(eraseTimeout),
				function.CancelOnStop(), function.AsFallback()),
		},
		Checks: []function.Check{{Part: "database", Run: st.Ready}},
	}
}

type timeline struct {
	Config
	// takenBack is the number of the last restriction that was applied to the copies in cases.
	takenBack *atomic.Int64
	// hasRetried is set when this process has made the rejected erasures due.
	hasRetried *atomic.Bool

	store tables
	bus   *function.Bus
	log   *slog.Logger
	now   func() time.Time
}

// maxTimeline is the maximum total size of the entries in a response, in bytes. The oldest entries are omitted first.
const maxTimeline = 800 << 10

func (t timeline) entries(ctx context.Context, of ask.AlertID) (ask.AlertTimeline, error) {
	alert, err := t.store.Alert(ctx, of.ID)
	if err != nil {
		return ask.AlertTimeline{}, err
	}
	own := t.bus.Site().ID
	entries, err := t.store.EntriesAbout(ctx, federation.AboutOf(own, alert))
	if err != nil {
		return ask.AlertTimeline{}, err
	}
	all := ask.AlertTimeline{Items: []ask.TimelineEntry{}, Owners: federation.Owners(entries)}
	size := 0
	for i, e := range slices.Backward(entries) {
		if size += entrySize(e); size > maxTimeline {
			all.Truncated, entries = true, entries[i+1:]
			break
		}
	}
	if all.Items, err = t.verify(ctx, entries); err == nil {
		err = t.markPendingInAlert(ctx, alert, &all)
	}
	all.Items = mergeFunctionNotes(all.Items)
	return all, err
}

// mergeFunctionNotes keeps only the first of the identical notes that an own function has written at several sites.
// A note that must stay at this site is not identical to a shared one.
func mergeFunctionNotes(items []ask.TimelineEntry) []ask.TimelineEntry {
	type note struct {
		function, text string
		isShareable    bool
	}
	first := map[note]int{} // index in merged
	merged := items[:0]
	for _, e := range items {
		n := note{isShareable: e.TLP.OrDefault().Shareable()}
		if e.SignatureVerified {
			n.function, n.text = e.FunctionNote()
		}
		i, isKnown := first[n]
		if n.text != "" && isKnown && merged[i].Site != e.Site && !slices.Contains(merged[i].AlsoBy, e.Site) {
			merged[i].AlsoBy = append(merged[i].AlsoBy, e.Site)
			continue
		}
		first[n] = len(merged)
		merged = append(merged, e)
	}
	return merged
}

// entrySize estimates the length of an entry as JSON, in bytes.
func entrySize(e federation.Entry) int { return len(e.Body) + 600 }

// verify returns the entries with the results of checking their signatures, and whether their files are stored.
func (t timeline) verify(ctx context.Context, entries []federation.Entry) ([]ask.TimelineEntry, error) {
	var authors []federation.SiteID
	for _, e := range entries {
		authors = append(authors, e.Site)
	}
	slices.Sort(authors)
	keys, err := t.store.KeysOf(ctx, slices.Compact(authors))
	if err != nil {
		return nil, err
	}
	rebuilt, err := t.store.Rebuilds(ctx)
	if err != nil {
		return nil, err
	}
	items := make([]ask.TimelineEntry, len(entries))
	for i, e := range entries {
		isVerified := e.IsErased() || e.Site == t.bus.Site().ID && e.Signature == "" || function.IsSignedBy(e, keys[e.Site])
		items[i] = ask.TimelineEntry{Entry: e, SignatureVerified: isVerified, BeforeRebuild: rebuilt.IsFormerEntry(e)}
		for _, sum := range e.Files() {
			if _, err := t.store.FileSize(ctx, sum); fault.Is(err, fault.NotFound) {
				items[i].FileMissing = true
			} else if err != nil {
				return nil, err
			}
		}
	}
	return items, nil
}

func (t timeline) append(ctx context.Context, request ask.NewTimelineEntry) (ask.TimelineEntry, error) {
	n := request.Input
	create := func([]federation.Entry) (logdb.NewEntry, error) {
		return logdb.NewEntry{
			ID: n.ID, Kind: n.Kind, Body: federation.NoteBody{Text: strings.TrimSpace(n.Text)}, ThisSiteOnly: n.ThisSiteOnly,
		}, nil
	}
	if n.Kind == federation.EntryEvidence {
		if err := t.checkFile(ctx, *n.File); err != nil {
			return ask.TimelineEntry{}, err
		}
		create = func([]federation.Entry) (logdb.NewEntry, error) {
			return logdb.NewEntry{ID: n.ID, Kind: n.Kind, Body: *n.File, ThisSiteOnly: n.ThisSiteOnly}, nil
		}
	}
	if n.Kind == federation.EntryOwner {
		self := assignment.Person{Name: access.PersonOf(ctx).Name, Site: t.bus.Site().ID}
		owner := self.Name
		if n.Owner != nil {
			owner = strings.TrimSpace(*n.Owner)
		}
		if owner == "" && n.Owner == nil {
			return ask.TimelineEntry{}, badfield.Error("the entry is not valid",
				"owner", "", "a name, because this site does not know who sent the request")
		}
		names, err := t.ownNamesFor(ctx, n.Kind)
		if err != nil {
			return ask.TimelineEntry{}, err
		}
		create = func(existing []federation.Entry) (logdb.NewEntry, error) {
			e, err := newOwner(owner, self, request, existing)
			e.Body = names.marked(e.Body)
			return e, err
		}
	}
	e, err := t.store.AppendEntry(ctx, t.bus.Site().ID, request.AlertID, t.now(), create)
	if err != nil {
		return ask.TimelineEntry{}, err
	}
	t.announce(ctx)
	return ask.TimelineEntry{Entry: e, SignatureVerified: true}, nil
}

// checkFile returns an error unless the file of new evidence is stored at this site with the given size.
func (t timeline) checkFile(ctx context.Context, file federation.EvidenceBody) error {
	var wrong fault.Fields
	switch size, err := t.store.FileSize(ctx, file.SHA256); {
	case fault.Is(err, fault.NotFound):
		wrong.Add("sha256", file.SHA256, "the SHA-256 of a file that was uploaded to this site")
	case err != nil:
		return err
	case size != file.Size:
		wrong.Add("size", strconv.FormatInt(file.Size, 10), strconv.FormatInt(size, 10)+", the size of the uploaded file")
	}
	return wrong.Err("the evidence is not valid")
}

// announce wakes the functions that publish events and that announce new entries to the peers.
func (t timeline) announce(ctx context.Context) {
	outbox.Wake(ctx, t.bus, t.log)
	if err := t.bus.Wake(ask.SiteLog); err != nil { // its schedule also finds the new entry
		t.log.WarnContext(ctx, "failed to wake a function", "function", ask.SiteLog, "error", err)
	}
}

// newOwner returns the entry that makes a person the owner. It returns a Conflict error if the owner is neither this
// person nor self, who sends the request, and the request does not permit replacing them, or if it expects other
// owners.
func newOwner(owner string, self assignment.Person, request ask.NewTimelineEntry,
	existing []federation.Entry) (logdb.NewEntry, error) {
	n := request.Input
	var present []string
	for _, o := range federation.Owners(existing) {
		if o.Person != owner && o.Person != self.Name && !self.Is(o) && !n.TakeOver {
			return logdb.NewEntry{}, fault.New(fault.Conflict,
				"%s (%s) has been working on this alert since %s: to replace them, confirm it",
				o.Person, o.Site, o.Since.UTC().Format("2006-01-02 15:04Z"))
		}
		present = append(present, o.Person)
	}
	slices.Sort(present)
	if request.IfOwners != nil && !slices.Equal(present, slices.Sorted(slices.Values(*request.IfOwners))) {
		return logdb.NewEntry{}, fault.New(fault.Conflict, "the owner has changed to %s in the meantime",
			cmp.Or(strings.Join(present, ", "), "nobody"))
	}
	body := federation.OwnerBody{Owner: owner}
	if !request.KeepOwners {
		body.Replaces = federation.ReplacedOwners(existing)
	}
	body.ThisSiteOnly = n.ThisSiteOnly
	return logdb.NewEntry{ID: n.ID, Kind: federation.EntryOwner, Body: body, ThisSiteOnly: n.ThisSiteOnly}, nil
}
