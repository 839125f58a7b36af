package store

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

type policyRow struct {
	bun.BaseModel `bun:"table:policy,alias:po"`
	One           int                         `bun:"one,pk"`
	Publisher     federation.SiteID           `bun:"publisher"`
	EntryID       string                      `bun:"entry_id"`
	Number        int64                       `bun:"number"`
	SHA256        string                      `bun:"sha256"`
	Rules         document[federation.Policy] `bun:"rules"`
	Files         list[federation.PolicyFile] `bun:"files"`
	Person        string                      `bun:"person"`
	Verified      bool                        `bun:"verified"`
	PublishedAt   timestamp                   `bun:"published_at"`
	AppliedAt     timestamp                   `bun:"applied_at"`
	GateAt        timestamp                   `bun:"gate_at"`
	Problem       string                      `bun:"problem"`
}

// Policy is the policy that this site applies.
type Policy struct {
	Publisher federation.SiteID
	EntryID   string // of the entry that published it
	Number    int64  // 0: the site applies no policy, and only GateChangedAt and Problem are set
	SHA256    string // see [federation.PolicyDigest]
	Rules     federation.Policy
	Files     []federation.PolicyFile
	// Person is who published it, or empty. Verified reports whether this person had signed in.
	Person      string
	Verified    bool
	PublishedAt time.Time // by the clock of the publisher
	AppliedAt   time.Time
	// GateChangedAt is when the gate of the policy last changed or ended.
	GateChangedAt time.Time
	// Problem says why the newest policy is not applied, or is empty.
	Problem string
}

// State returns the state of the policy at this site, for the other sites. The parameters are the publisher that the settings
// of the site name, and its outbound gates.
func (p Policy) State(publisher federation.SiteID, gates federation.Gates) federation.PolicyState {
	state := federation.PolicyState{Publisher: publisher}
	if p.Number > 0 && p.Publisher == publisher {
		state = federation.NewPolicyState(publisher, p.Number, p.SHA256, gates)
	}
	state.Pending = publisher != "" && p.Problem != ""
	return state
}

// policyInForce knows whose policies this site applies, and caches the rules of the current one.
type policyInForce struct {
	publisher federation.SiteID // see [Store.FollowPolicy]
	mayWiden  bool
	last      atomic.Pointer[policyRules] // the rules that were last read, or nil
}

// FollowPolicy sets from which site this site applies policies, and whether they may share more than the own settings. It
// must be called before the store is used.
func (s *Store) FollowPolicy(publisher federation.SiteID, mayWiden bool) {
	s.inForce.publisher, s.inForce.mayWiden = publisher, mayWiden
}

// Publisher returns the site whose policies this site applies, or an empty ID.
func (s *Store) Publisher() federation.SiteID { return s.inForce.publisher }

// Policy returns the policy that this site applies.
func (s *Store) Policy(ctx context.Context) (Policy, error) {
	row := policyRow{One: 1}
	if err := s.db.reader.NewSelect().Model(&row).WherePK().Scan(ctx); err != nil {
		return Policy{}, failed("reading the policy", err)
	}
	return row.policy(), nil
}

func (r policyRow) policy() Policy {
	return Policy{
		Publisher: r.Publisher, EntryID: r.EntryID, Number: r.Number, SHA256: r.SHA256, Rules: r.Rules.V, Files: r.Files, Person: r.Person,
		Verified: r.Verified, PublishedAt: r.PublishedAt.Time, AppliedAt: r.AppliedAt.Time, GateChangedAt: r.GateAt.Time, Problem: r.Problem,
	}
}

// IsReplacedBy reports whether the policy of an entry is newer, or was published by another site.
func (p Policy) IsReplacedBy(e federation.Entry) bool {
	next, ok := e.Policy()
	return ok && (p.Publisher != e.Site || cmp.Or(cmp.Compare(next.Number, p.Number), strings.Compare(e.ID, p.EntryID)) > 0)
}

// policyRules are the rules of the policy in force, in a form that is fast to compare with many alerts.
type policyRules struct {
	entryID  string
	gate     federation.PolicyGate
	severity federation.SeverityRules
}

// addQuery adds the query of the policy in force to a pipe. After [pipe.flush], the result points to its rules, or to
// nil if the site applies no policy. The database returns the rules only if they have changed since the last query.
func (f *policyInForce) addQuery(p *pipe) **policyRules {
	rules := new(*policyRules)
	if f.publisher == "" {
		return rules
	}
	known := cmp.Or(f.last.Load(), &policyRules{})
	read := func(scan func(...any) error) error {
		var row policyRow
		if err := scan(&row.EntryID, &row.Number, &row.Rules); err != nil {
			return err
		}
		if *rules = known; row.EntryID != known.entryID {
			*rules = &policyRules{
				row.EntryID, federation.PolicyGate{Number: row.Number, GateSetting: row.Rules.V.Gate, MayWiden: f.mayWiden},
				federation.NewSeverityRules(row.Rules.V.Severity),
			}
			f.last.Store(*rules)
		}
		return nil
	}
	p.add(statement{
		query: "SELECT entry_id, number, CASE WHEN entry_id = $1 THEN '{}' ELSE rules END FROM policy WHERE number > 0 AND publisher = $2",
		args:  []any{known.entryID, string(f.publisher)}, row: read,
		alone: func(ctx context.Context, tx bun.Tx) error {
			q := tx.NewSelect().Model((*policyRow)(nil)).Column("entry_id", "number").
				ColumnExpr("CASE WHEN entry_id = ? THEN '{}' ELSE rules END", known.entryID).Where("number > 0").Where("publisher = ?", f.publisher)
			return readRows(q.Rows(ctx))(read)
		},
	})
	return rules
}

// policyGate returns the gate of the policy, or nil.
func (r *policyRules) policyGate() *federation.PolicyGate {
	if r == nil {
		return nil
	}
	return &r.gate
}

// rate returns the severity that the policy gives to an alert.
func (r *policyRules) rate(a federation.Alert) federation.Severity {
	return r.gate.Severity(r.severity, a)
}

// rateRecords returns the records with the severities that the policy sets. It does not change all.
func rateRecords(all []NewRecord, rules *policyRules) []NewRecord {
	if rules == nil {
		return all
	}
	isCopy := false
	for i, r := range all {
		s := rules.rate(r.Record.Alert)
		if s == r.Record.Severity {
			continue
		}
		if !isCopy {
			all, isCopy = slices.Clone(all), true
		}
		all[i].Record.Alert = r.Record.WithSeverity(s)
	}
	return all
}

// PublishPolicy adds a policy to the site log, so that all sites receive it. It returns the entry with the number of the
// policy: 1 + the highest number that any site has reported. The author is the person whose request ctx serves.
func (s *Store) PublishPolicy(ctx context.Context, own federation.SiteID, name string, files []federation.PolicyFile, at time.Time) (e federation.Entry, err error) {
	err = s.db.write(ctx, "publishing a policy", func(ctx context.Context, tx bun.Tx) error {
		return withLogHead(ctx, tx, func(head *logHeadRow) error {
			highest, err := highestPolicy(ctx, tx, own)
			if err != nil {
				return err
			}
			body, err := federation.Marshal(federation.PolicyBody{Number: highest + 1, Name: name, Files: files})
			if err != nil {
				return err
			}
			e = federation.Entry{Kind: federation.EntryPolicy, About: federation.AboutPolicies(own), TLP: federation.DefaultTLP, Body: body}
			if e, err = appendToLog(ctx, tx, head, own, e, at); err != nil {
				return err
			}
			return endOldPolicies(ctx, tx, []federation.Entry{e}, at)
		})
	})
	return e, err
}

// HighestPolicy returns the highest number of a policy that any site has reported.
func (s *Store) HighestPolicy(ctx context.Context, own federation.SiteID) (int64, error) {
	n, err := highestPolicy(ctx, s.db.reader, own)
	return n, failed("reading the numbers of the policies", err)
}

// maxLostPolicies is the highest number of policies that a publisher can lose with its database. Higher numbers that other
// sites report are ignored: one wrong number could otherwise use up all numbers, and no further policy could be published.
const maxLostPolicies = 10_000

func highestPolicy(ctx context.Context, tx bun.IDB, own federation.SiteID) (int64, error) {
	row := policyRow{One: 1}
	if err := tx.NewSelect().Model(&row).Column("number").WherePK().Scan(ctx); err != nil {
		return 0, err
	}
	entries, err := entriesAbout(ctx, tx, federation.AboutPolicies(own))
	if err != nil {
		return 0, err
	}
	if newest := federation.NewestPolicy(entries); newest != nil {
		p, _ := newest.Policy()
		row.Number = max(row.Number, p.Number)
	}
	var sites []siteRow
	if err := tx.NewSelect().Model(&sites).Column("policy").Where("policy <> 'null'").Scan(ctx); err != nil {
		return 0, err
	}
	highest := row.Number
	for _, site := range sites {
		if p := site.Policy.V; p != nil && p.Publisher == own && p.Number <= row.Number+maxLostPolicies {
			highest = max(highest, p.Number)
		}
	}
	return highest, nil
}

// endOldPolicies makes retention delete the policies that new entries replace.
func endOldPolicies(ctx context.Context, tx bun.IDB, added []federation.Entry, at time.Time) error {
	for _, e := range added {
		if e.Kind != federation.EntryPolicy {
			continue
		}
		all, err := entriesAbout(ctx, tx, e.About)
		if err != nil {
			return err
		}
		if err := markReplaced(ctx, tx, e.About, federation.NewestPolicy(all).ID, at); err != nil {
			return err
		}
	}
	return nil
}

// NewestPolicy returns the entry with the newest policy of the site whose policies this site applies, or nil if there is
// none. isComplete is false while this site has not read the whole log of the publisher, which may contain a newer one.
func (s *Store) NewestPolicy(ctx context.Context, own federation.SiteID) (newest *federation.Entry, isComplete bool, err error) {
	err = s.db.read(ctx, "looking for a policy", func(ctx context.Context, tx bun.Tx) error {
		entries, err := entriesAbout(ctx, tx, federation.AboutPolicies(s.inForce.publisher))
		newest = federation.NewestPolicy(entries)
		if isComplete = s.inForce.publisher == own; err != nil || isComplete {
			return err
		}
		var peers []logPeerRow
		err = tx.NewSelect().Model(&peers).Column("read_upto", "announced").Where("peer = ?", s.inForce.publisher).Scan(ctx)
		isComplete = len(peers) == 1 && peers[0].Announced != nil && peers[0].Read >= *peers[0].Announced
		return err
	})
	return newest, isComplete, err
}

// ApplyPolicy lets this site apply the policy of an entry from now on. Its mute rules replace those of the policy before.
// It does nothing if the site applies this policy or a newer one of the same publisher.
func (s *Store) ApplyPolicy(ctx context.Context, e federation.Entry, rules federation.Policy, at time.Time) error {
	body, _ := e.Policy()
	return s.db.piped(ctx, "applying a policy", func(ctx context.Context, p *pipe) error {
		p.lockNewRecords() // after the lock, each new alert is compared with the new rules
		tx, err := p.flush(ctx)
		if err != nil {
			return err
		}
		row := policyRow{One: 1}
		if err := forUpdate(tx.NewSelect().Model(&row).WherePK()).Scan(ctx); err != nil {
			return err
		}
		if !row.policy().IsReplacedBy(e) {
			return nil
		}
		next := policyRow{
			One: 1, Publisher: e.Site, EntryID: e.ID, Number: body.Number, SHA256: federation.PolicyDigest(body.Files), Files: body.Files, Person: e.Person,
			Verified: e.Verified, PublishedAt: stamp(e.At), AppliedAt: stamp(at), GateAt: row.GateAt, Rules: document[federation.Policy]{rules},
		}
		if row.Number == 0 || !rules.Gate.Equal(row.Rules.V.Gate) {
			next.GateAt = stamp(at)
		}
		if err := update(ctx, tx, &next); err != nil {
			return err
		}
		mutes := policyMutes{Number: body.Number, Person: e.Person, Verified: e.Verified, Rules: rules.Mute}
		return replacePolicyMutes(ctx, tx, mutes, at)
	})
}

// EndPolicy lets this site apply no policy from now on. It reports whether there was one.
func (s *Store) EndPolicy(ctx context.Context, at time.Time) (ended bool, err error) {
	err = s.db.piped(ctx, "ending the policy", func(ctx context.Context, p *pipe) error {
		p.lockNewRecords()
		tx, err := p.flush(ctx)
		if err != nil {
			return err
		}
		none := policyRow{One: 1, GateAt: stamp(at)}
		ended, err = changed(tx.NewUpdate().Model(&none).WherePK().Where("number > 0").Exec(ctx))
		if err != nil || !ended {
			return err
		}
		return replacePolicyMutes(ctx, tx, policyMutes{}, at)
	})
	return ended, err
}

// policyMutes are the mute rules of a policy, with its number and its author. The zero value stands for no policy.
type policyMutes struct {
	Number   int64
	Person   string
	Verified bool
	Rules    []federation.NewMuteRule
}

// replacePolicyMutes replaces the mute rules of the policy before. A rule whose pattern both policies have stays with
// the new reason and end, so that its alerts remain hidden. [Store.ApplyMuteRules] does the rest.
func replacePolicyMutes(ctx context.Context, tx bun.IDB, policy policyMutes, at time.Time) error {
	var before []muteRow
	if err := tx.NewSelect().Model(&before).Where("policy > 0").Where("deleted_at IS NULL").Order("id").Scan(ctx); err != nil {
		return err
	}
	rules := slices.Clone(policy.Rules)
	for _, r := range before {
		if i := indexOfPattern(rules, r.rule()); i >= 0 {
			if n := rules[i]; n.Reason != r.Reason || !n.Until.Equal(r.Until.Time) {
				r.renew(n, at)
				r.Person, r.Verified = policy.Person, policy.Verified
			}
			rules, r.Policy = slices.Delete(rules, i, i+1), policy.Number
		} else {
			r.Next, r.DeletedAt = nil, stamp(at)
		}
		if err := update(ctx, tx, &r); err != nil {
			return err
		}
	}
	for _, n := range rules {
		id, err := uuid.NewV7()
		if err != nil {
			return fmt.Errorf("creating the ID of a mute rule: %w", err)
		}
		row := newMuteRow(id.String(), n, at)
		row.Policy, row.Person, row.Verified = policy.Number, policy.Person, policy.Verified
		if _, err := tx.NewInsert().Model(&row).Exec(ctx); err != nil {
			return err
		}
	}
	return nil
}

// indexOfPattern returns the index of the first rule with the same source, title, asset and IOC as r, or -1.
func indexOfPattern(rules []federation.NewMuteRule, r federation.MuteRule) int {
	return slices.IndexFunc(rules, func(n federation.NewMuteRule) bool {
		return n.Source == r.Source && n.Title == r.Title && n.Asset == r.Asset && n.IOC == r.IOC
	})
}

// SetPolicyProblem stores why the newest policy is not applied. Applying a policy clears it.
func (s *Store) SetPolicyProblem(ctx context.Context, problem string) error {
	return failed("storing the problem of a policy", setPolicyProblem(ctx, s.db.writer, problem))
}

func setPolicyProblem(ctx context.Context, db bun.IDB, problem string) error {
	_, err := db.NewUpdate().Model((*policyRow)(nil)).Set("problem = ?", problem).Where("one = 1").Exec(ctx)
	return err
}

// DeletePolicy deletes the entry of a policy that its publisher has not signed, and stores the problem.
func (s *Store) DeletePolicy(ctx context.Context, entryID, problem string) error {
	return s.db.write(ctx, "deleting a policy", func(ctx context.Context, tx bun.Tx) error {
		if err := deleteEntry(ctx, tx, entryID); err != nil {
			return err
		}
		return setPolicyProblem(ctx, tx, problem)
	})
}

// TryPolicy returns what a policy would do with the last alerts that this site has raised. It changes nothing. The
// parameter def is the default gate of the site.
func (s *Store) TryPolicy(ctx context.Context, own federation.SiteID, def federation.Gate, p federation.Policy, at time.Time) (federation.PolicyEffect, error) {
	if s.inForce.publisher == "" {
		return federation.PolicyEffect{}, fault.New(fault.Conflict, "%s applies no policy", own)
	}
	var rows *[]gateRow
	var inForce **policyRules
	if err := s.db.readPiped(ctx, "reading the gates", func(p *pipe) {
		rows, inForce = addGatesQuery(p, own, federation.Outbound), s.inForce.addQuery(p)
	}); err != nil {
		return federation.PolicyEffect{}, err
	}
	mutes, err := readMuteRules(ctx, s.db.reader)
	if err != nil {
		return federation.PolicyEffect{}, err
	}
	var replaced, local []federation.MuteRule
	for _, r := range mutes {
		switch {
		case r.Policy > 0 && indexOfPattern(p.Mute, r) < 0:
			replaced = append(replaced, r)
		case r.Policy == 0 && r.Until.After(at):
			local = append(local, r)
		}
	}
	gate := federation.PolicyGate{GateSetting: p.Gate, MayWiden: s.inForce.mayWiden}
	today, next := gatesIn(*rows, federation.Outbound, def, (*inForce).policyGate()), gatesIn(*rows, federation.Outbound, def, &gate)
	trial := federation.NewPolicyTrial(p, today, next, replaced, s.inForce.mayWiden, at)
	remaining := federation.NewMuteRules(local)
	_, err = eachLocal(ctx, s.db, federation.Cursor{}, s.db.searchLimits.tried, "1 = 1", func(a federation.Alert) {
		if a.IsMuted() { // as in returnMuted
			a.MutedBy = cmp.Or(remaining.Match(a), a.MutedBy)
		}
		trial.Add(a)
	})
	return trial.Effect, err
}
