package policydb

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/alert/mute"
	"github.com/auroramesh/auroramesh/internal/sharing/policyeffect"
	"github.com/auroramesh/auroramesh/internal/sitelog/logrules"
	"github.com/auroramesh/auroramesh/internal/store/listdb"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/internal/store/mutedb"
	"github.com/auroramesh/auroramesh/internal/store/restrictiondb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// PolicyRow stores the [Policy] that this site applies. The table has one row.
type PolicyRow struct {
	bun.BaseModel `bun:"table:policy,alias:po"`
	One           int                               `bun:"one,pk"`
	Publisher     federation.SiteID                 `bun:"publisher"`
	EntryID       string                            `bun:"entry_id"`
	Number        int64                             `bun:"number"`
	SHA256        string                            `bun:"sha256"`
	Rules         sqldb.Document[federation.Policy] `bun:"rules"`
	Files         sqldb.List[federation.PolicyFile] `bun:"files"`
	Person        string                            `bun:"person"`
	Verified      bool                              `bun:"verified"`
	PublishedAt   sqldb.Timestamp                   `bun:"published_at"`
	AppliedAt     sqldb.Timestamp                   `bun:"applied_at"`
	GateAt        sqldb.Timestamp                   `bun:"gate_at"`
	Problem       string                            `bun:"problem"`
	// DerivedBy is the [logrules.Current] of the version that has read Rules, if DerivedFrom equals EntryID.
	DerivedBy   int    `bun:"derived_by"`
	DerivedFrom string `bun:"derived_from"`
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

// State returns the state of the policy at this site, for the other sites. The parameters are the publisher that the
// settings of the site name, and its outbound gates.
func (p Policy) State(publisher federation.SiteID, gates federation.Gates) federation.PolicyState {
	state := federation.PolicyState{Publisher: publisher}
	if p.Number > 0 && p.Publisher == publisher {
		state = federation.NewPolicyState(publisher, p.Number, p.SHA256, gates)
	}
	state.Pending = publisher != "" && p.Problem != ""
	state.KnowsLimits = publisher != ""
	return state
}

// Policy returns the policy that this site applies.
func (s Tables) Policy(ctx context.Context) (Policy, error) {
	row := PolicyRow{One: 1}
	if err := s.db.Reader.NewSelect().Model(&row).WherePK().Scan(ctx); err != nil {
		return Policy{}, sqldb.Failed("reading the policy", err)
	}
	return row.policy(), nil
}

func (r PolicyRow) policy() Policy {
	return Policy{
		Publisher: r.Publisher, EntryID: r.EntryID, Number: r.Number, SHA256: r.SHA256, Rules: r.Rules.V,
		Files: r.Files, Person: r.Person, Verified: r.Verified, PublishedAt: r.PublishedAt.Time, AppliedAt: r.AppliedAt.Time,
		GateChangedAt: r.GateAt.Time, Problem: r.Problem,
	}
}

// IsReplacedBy reports whether the policy of an entry is newer, or was published by another site.
func (p Policy) IsReplacedBy(e federation.Entry) bool {
	next, ok := e.Policy()
	return ok &&
		(p.Publisher != e.Site || cmp.Or(cmp.Compare(next.Number, p.Number), strings.Compare(e.ID, p.EntryID)) > 0)
}

// PublishPolicy is [Tables.PublishPolicyBody] for a body with only a name and files.
func (s Tables) PublishPolicy(ctx context.Context, own federation.SiteID, name string, files []federation.PolicyFile,
	at time.Time) (federation.Entry, error) {
	return s.PublishPolicyBody(ctx, own, federation.PolicyBody{Name: name, Files: files}, at)
}

// PublishPolicyBody adds a policy to the site log, so that all sites receive it. It returns the entry with the number
// of the policy: 1 + the highest number that any site has reported. The author is the person whose request ctx serves.
func (s Tables) PublishPolicyBody(ctx context.Context, own federation.SiteID, policy federation.PolicyBody,
	at time.Time) (e federation.Entry, err error) {
	err = s.db.Write(ctx, "publishing a policy", func(ctx context.Context, tx bun.Tx) error {
		return logdb.WithHead(ctx, tx, func(head *logdb.Head) error {
			highest, err := highestPolicy(ctx, tx, own)
			if err != nil {
				return err
			}
			policy.Number = highest + 1
			body, err := federation.Marshal(policy)
			if err != nil {
				return err
			}
			e = federation.Entry{
				Kind: federation.EntryPolicy, About: federation.AboutPolicies(own), TLP: federation.DefaultTLP, Body: body,
			}
			if e, err = logdb.Append(ctx, tx, head, own, e, at); err != nil {
				return err
			}
			return EndOldPolicies(ctx, tx, []federation.Entry{e}, at)
		})
	})
	return e, err
}

// HighestPolicy returns the highest number of a policy that any site has reported.
func (s Tables) HighestPolicy(ctx context.Context, own federation.SiteID) (int64, error) {
	n, err := highestPolicy(ctx, s.db.Reader, own)
	return n, sqldb.Failed("reading the numbers of the policies", err)
}

// maxLostPolicies is the highest number of policies that a publisher can lose with its database. Higher numbers that
// other sites report are ignored: one wrong number could otherwise use up all numbers, and no further policy could be
// published.
const maxLostPolicies = 10_000

func highestPolicy(ctx context.Context, tx bun.IDB, own federation.SiteID) (int64, error) {
	row := PolicyRow{One: 1}
	if err := tx.NewSelect().Model(&row).Column("number").WherePK().Scan(ctx); err != nil {
		return 0, err
	}
	entries, err := logdb.EntriesAbout(ctx, tx, federation.AboutPolicies(own))
	if err != nil {
		return 0, err
	}
	if newest := federation.NewestPolicy(entries); newest != nil {
		p, _ := newest.Policy()
		row.Number = max(row.Number, p.Number)
	}
	reached, _, err := restrictiondb.Newest[reachedPolicy](ctx, tx, restrictiondb.KeyPolicy)
	if err != nil {
		return 0, err
	}
	if reached.Publisher == own { // a restore may have lost policies that no peer has got
		row.Number = max(row.Number, reached.Number)
	}
	var sites []meshdb.SiteRow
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

// EndOldPolicies makes retention delete the policies that new entries replace.
func EndOldPolicies(ctx context.Context, tx bun.IDB, added []federation.Entry, at time.Time) error {
	for _, e := range added {
		if e.Kind != federation.EntryPolicy {
			continue
		}
		all, err := logdb.EntriesAbout(ctx, tx, e.About)
		if err != nil {
			return err
		}
		if err := logdb.MarkReplaced(ctx, tx, e.About, federation.NewestPolicy(all).ID, at); err != nil {
			return err
		}
	}
	return nil
}

// NewestPolicy returns the entry with the newest policy of the site whose policies this site applies, or nil if there
// is none. isComplete is false while this site has not read the whole log of the publisher, which may contain a newer
// one.
func (s Tables) NewestPolicy(ctx context.Context,
	own federation.SiteID) (newest *federation.Entry, isComplete bool, err error) {
	err = s.db.Read(ctx, "looking for a policy", func(ctx context.Context, tx bun.Tx) error {
		entries, err := logdb.EntriesAbout(ctx, tx, federation.AboutPolicies(s.inForce.publisher))
		newest = federation.NewestPolicy(entries)
		if isComplete = s.inForce.publisher == own; err != nil || isComplete {
			return err
		}
		isComplete, err = logdb.HasReadAll(ctx, tx, s.inForce.publisher)
		return err
	})
	return newest, isComplete, err
}

// ApplyPolicy lets this site apply the policy of an entry from now on. Its mute rules replace those of the policy
// before. It does nothing if the site applies this policy or a newer one of the same publisher.
func (s Tables) ApplyPolicy(ctx context.Context, e federation.Entry, rules federation.Policy, at time.Time) error {
	body, _ := e.Policy()
	return s.db.Piped(ctx, "applying a policy", func(ctx context.Context, p *sqldb.Pipe) error {
		p.LockNewRecords() // after the lock, each new alert is compared with the new rules
		tx, err := p.Flush(ctx)
		if err != nil {
			return err
		}
		row := PolicyRow{One: 1}
		if err := sqldb.ForUpdate(tx.NewSelect().Model(&row).WherePK()).Scan(ctx); err != nil {
			return err
		}
		if !row.policy().IsReplacedBy(e) {
			return nil
		}
		next := PolicyRow{
			One: 1, Publisher: e.Site, EntryID: e.ID, Number: body.Number, SHA256: federation.PolicyDigest(body.Files),
			Files: body.Files, Person: e.Person, Verified: e.Verified, PublishedAt: sqldb.Stamp(e.At),
			AppliedAt: sqldb.Stamp(at), GateAt: row.GateAt, Rules: sqldb.Document[federation.Policy]{V: rules},
			DerivedBy: logrules.Current, DerivedFrom: e.ID,
		}
		if row.Number == 0 || !rules.Gate.Equal(row.Rules.V.Gate) {
			next.GateAt = sqldb.Stamp(at)
		}
		if err := sqldb.Update(ctx, tx, &next); err != nil {
			return err
		}
		mutes := mutedb.PolicyRules{
			Number: body.Number, Person: e.Person, Verified: e.Verified, PublishedAt: e.At, Rules: rules.Mute,
		}
		if err := mutedb.ReplacePolicyRules(ctx, tx, mutes, at); err != nil {
			return err
		}
		reached, _, err := restrictiondb.Newest[reachedPolicy](ctx, tx, restrictiondb.KeyPolicy)
		if err != nil || reached.Publisher == e.Site && reached.Number >= body.Number {
			return err
		}
		return restrictiondb.Record(ctx, tx, restrictiondb.KeyPolicy, reachedPolicy{e.Site, body.Number}, at)
	})
}

// EndPolicy lets this site apply no policy from now on. It reports whether there was one.
func (s Tables) EndPolicy(ctx context.Context, at time.Time) (ended bool, err error) {
	err = s.db.Piped(ctx, "ending the policy", func(ctx context.Context, p *sqldb.Pipe) error {
		p.LockNewRecords()
		tx, err := p.Flush(ctx)
		if err != nil {
			return err
		}
		none := PolicyRow{One: 1, GateAt: sqldb.Stamp(at)}
		ended, err = sqldb.Changed(tx.NewUpdate().Model(&none).WherePK().Where("number > 0").Exec(ctx))
		if err != nil || !ended {
			return err
		}
		return errors.Join(mutedb.ReplacePolicyRules(ctx, tx, mutedb.PolicyRules{}, at),
			restrictiondb.Record(ctx, tx, restrictiondb.KeyPolicy, reachedPolicy{}, at))
	})
	return ended, err
}

// SetPolicyProblem stores why the newest policy is not applied. Applying a policy clears it. The problem is
// outdated and not stored if another call has replaced inForce, which is the policy from before the failed attempt.
func (s Tables) SetPolicyProblem(ctx context.Context, inForce Policy, problem string) error {
	return sqldb.Failed("storing the problem of a policy", setPolicyProblem(ctx, s.db.Writer, inForce, problem))
}

func setPolicyProblem(ctx context.Context, db bun.IDB, inForce Policy, problem string) error {
	_, err := db.NewUpdate().Model((*PolicyRow)(nil)).Set("problem = ?", problem).Where("one = 1").
		Where("entry_id = ?", inForce.EntryID).Exec(ctx)
	return err
}

// DeletePolicy deletes the entry of a policy that its publisher has not signed, and stores the problem as
// [Tables.SetPolicyProblem] does.
func (s Tables) DeletePolicy(ctx context.Context, inForce Policy, entryID, problem string) error {
	return s.db.Write(ctx, "deleting a policy", func(ctx context.Context, tx bun.Tx) error {
		if err := logdb.Delete(ctx, tx, entryID); err != nil {
			return err
		}
		return setPolicyProblem(ctx, tx, inForce, problem)
	})
}

// TryPolicy returns what a policy would do with the last alerts that this site has raised. It changes nothing. The
// parameter def is the default gate of the site.
func (s Tables) TryPolicy(ctx context.Context, own federation.SiteID, def federation.Gate, p federation.Policy,
	at time.Time) (federation.PolicyEffect, error) {
	return s.tryPolicy(ctx, own, def, p, at, func(t *policyeffect.Trial, _ federation.Gates, a federation.Alert) {
		t.Add(a)
	})
}

// TryPolicyFor is [Tables.TryPolicy] for a peer: see [policyeffect.Trial.AddFor].
func (s Tables) TryPolicyFor(ctx context.Context, own, peer federation.SiteID, def federation.Gate,
	reportNotShared bool, p federation.Policy, at time.Time) (federation.PolicyEffect, error) {
	return s.tryPolicy(ctx, own, def, p, at, func(t *policyeffect.Trial, today federation.Gates, a federation.Alert) {
		t.AddFor(today.For(peer), a, reportNotShared)
	})
}

func (s Tables) tryPolicy(ctx context.Context, own federation.SiteID, def federation.Gate, p federation.Policy,
	at time.Time, add func(*policyeffect.Trial, federation.Gates, federation.Alert)) (federation.PolicyEffect, error) {
	if s.inForce.publisher == "" {
		return federation.PolicyEffect{}, fault.New(fault.Conflict, "%s applies no policy", own)
	}
	var rows *[]GateRow
	var inForce **Rules
	if err := s.db.ReadPiped(ctx, "reading the gates", func(p *sqldb.Pipe) {
		rows, inForce = AddGatesQuery(p, own, federation.Outbound), s.inForce.AddQuery(p)
	}); err != nil {
		return federation.PolicyEffect{}, err
	}
	mutes, err := mutedb.Rules(ctx, s.db.Reader)
	if err != nil {
		return federation.PolicyEffect{}, err
	}
	var replaced, local []federation.MuteRule
	for _, r := range mutes {
		switch {
		case r.Policy > 0 && mutedb.IndexOfPattern(p.Mute, r) < 0:
			replaced = append(replaced, r)
		case r.Policy == 0 && r.Until.After(at):
			local = append(local, r)
		}
	}
	gate := federation.PolicyGate{GateSetting: p.Gate, MayWiden: s.inForce.mayWiden}
	today, next := GatesIn(*rows, federation.Outbound, def, (*inForce).Gate()),
		GatesIn(*rows, federation.Outbound, def, &gate)
	trial := policyeffect.NewTrial(p, today, next, replaced, s.inForce.mayWiden, at)
	remaining := mute.Rules(local)
	_, err = listdb.EachLocal(ctx, s.db, federation.Cursor{}, s.db.SearchLimits.Tried, "1 = 1", func(a federation.Alert) {
		if a.IsMuted() { // as in returnMuted
			a.MutedBy = cmp.Or(remaining.Match(a), a.MutedBy)
		}
		add(trial, today, a)
	})
	return trial.Effect, err
}
