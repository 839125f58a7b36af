package sharing

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/app/sitedb"
	"github.com/auroramesh/auroramesh/app/sitedir"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/prompt"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/sitestore"
	"github.com/auroramesh/auroramesh/internal/admin/activity"
	"github.com/auroramesh/auroramesh/internal/admin/people"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// ResumeCommand contains the flags of "auroramesh sharing resume".
type ResumeCommand struct{ prompt.YesFlag }

// Help returns the details for --help.
func (*ResumeCommand) Help() string {
	return `A site that may have lost changes of its sharing rules holds its alerts. The command lists
the gates, people, API keys and pinned keys that the site has now, and asks before it
resumes. Repeat the missing changes first: the waiting alerts pass the gates of this
moment, and suspended passwords, links and API keys work again.

A rebuilt site holds its alerts too. If it lacks the policy of its publisher, it keeps
waiting for that.

Run it on a machine of the site with the settings of the site. It does not use the API,
because a revoked API key may be valid again.

Example:
  set -a; . /etc/auroramesh/site.env; set +a
  auroramesh sharing resume`
}

// Run lists the restrictions of a site, and ends its holds.
func (c *ResumeCommand) Run(ctx context.Context, env *program.Env) error {
	s, err := sitedir.Settings()
	if err != nil {
		return err
	}
	return sitedb.With(ctx, s, func(st *store.Store) error {
		st.FollowPolicy(federation.SiteID(s.PolicyPublisher), false)
		holds, err := st.Holds(ctx)
		if err != nil {
			return err
		}
		if len(holds) == 0 {
			return env.Printf("%s does not hold its alerts.\n", s.SiteID)
		}
		for _, h := range holds {
			fmt.Fprintf(env.Out, "%s %s since %s, because %s.\n", s.SiteID, people.HoldEffect(h.Reason),
				output.Stamp(&h.Since), h.Reason.Cause())
		}
		for _, list := range []func(context.Context, io.Writer, *store.Store, settings.Settings) error{
			listGates, listPeople, listKeys, listPins,
		} {
			if err := list(ctx, env.Out, st, s); err != nil {
				return err
			}
		}
		fmt.Fprintf(env.Out, "\n%s\n", missingRules(holds, s))
		if warning, err := sitestore.MissingPolicy(ctx, st, s); err != nil {
			return err
		} else if warning != "" {
			fmt.Fprintln(env.Err, "warning:", warning)
		}
		question, result := "Share the waiting alerts with these rules?", "shares its alerts again."
		if !people.SuspendedSince(holds).IsZero() {
			fmt.Fprintln(env.Out, "All these people and API keys get their access back, with the passwords and links of "+
				"the backup. First repeat each later `people remove`, `people reset`, `people role` and `api-key revoke`.")
			question = "Let these people and keys in, and share alerts with these rules?"
			result = "shares its alerts. Its people can sign in, and its API keys work."
		} else if notice := people.HoldNotice(holds); notice != "" {
			fmt.Fprintln(env.Out, notice)
		}
		if !c.CanConfirm(env) {
			return fault.New(fault.Conflict, "nothing was changed: to resume with these rules, use --yes")
		}
		if err := c.Confirm(ctx, env, question); err != nil {
			return err
		}
		entry, err := sitedb.AuditEntry("sharing resume", s.SiteID, activity.ResumeSharing.Of(s.SiteID), time.Now())
		if err != nil {
			return err
		}
		if err := st.ResumeSharing(access.WithChangeRecord(ctx, access.NewChangeRecord(entry)), time.Now()); err != nil {
			return err
		}
		return printResult(ctx, env.Out, st, s, result)
	})
}

// missingRules describes the rules that a site may lack besides the listed ones.
func missingRules(holds []federation.Hold, s settings.Settings) string {
	switch isRebuilt := federation.HoldRebuilt.In(holds); {
	case isRebuilt && s.PolicyPublisher == "":
		return "This site applies no policy. If the mesh has one, first set FEDERATION_POLICY_PUBLISHER, and restart it."
	case isRebuilt && s.PolicyPublisher == s.SiteID:
		return "This site is the policy publisher. If the former site had a policy, first publish it again."
	case isRebuilt:
		return "This site also applies the policy of " + s.PolicyPublisher + ", and waits for it if necessary."
	case len(holds) == 1 && federation.HoldPolicy.In(holds):
		return "If you resume, this site shares its alerts without the current policy of " + s.PolicyPublisher + "."
	}
	return "Labels, retractions and erasures after the backup may be lost too. " +
		"Peers return those that they know within ten minutes."
}

// printResult prints the result of resuming, or that the site still waits for its policy.
func printResult(ctx context.Context, w io.Writer, st *store.Store, s settings.Settings, result string) error {
	// A site that has never run has not begun this hold yet.
	if _, err := st.CheckPolicyHold(ctx, federation.SiteID(s.SiteID), time.Now()); err != nil {
		return err
	}
	holds, err := st.Holds(ctx)
	if err != nil {
		return err
	}
	if federation.HoldPolicy.In(holds) {
		result = "shares its alerts as soon as it has the policy of " + s.PolicyPublisher + "."
	}
	_, err = fmt.Fprintf(w, "%s %s\n", s.SiteID, result)
	return err
}

func listGates(ctx context.Context, w io.Writer, st *store.Store, s settings.Settings) error {
	gates, err := st.PeerGates(ctx)
	if err != nil {
		return err
	}
	policy, err := st.Policy(ctx)
	if err != nil {
		return err
	}
	fmt.Fprintln(w)
	t := output.NewTable(w, "GATE", "RULES", "CHANGED")
	t.Row("default", "severity "+string(s.Gate().MinSeverity)+" or worse", "-")
	add := func(name string, g federation.GateSetting, at time.Time) {
		if rules := g.Describe(); len(rules) > 0 {
			t.Row(name, output.Plain(strings.Join(rules, "; ")), output.Stamp(&at))
		}
	}
	add(fmt.Sprintf("policy %d", policy.Number), policy.Rules.Gate, policy.AppliedAt)
	for _, g := range gates {
		add(string(g.Peer)+" "+string(g.Direction), g.GateSetting, g.UpdatedAt)
	}
	return t.Print(w)
}

func listPeople(ctx context.Context, w io.Writer, st *store.Store, _ settings.Settings) error {
	all, err := st.Accounts(ctx)
	if err != nil || len(all.Items) == 0 {
		return err
	}
	fmt.Fprintln(w)
	t := output.NewTable(w, "PERSON", "ROLE", "SIGN-IN", "LAST SIGN-IN")
	for _, a := range all.Items {
		t.Row(output.Plain(a.Name), string(a.Role), a.State(time.Now()), output.Stamp(a.SignedInAt))
	}
	return t.Print(w)
}

func listKeys(ctx context.Context, w io.Writer, st *store.Store, _ settings.Settings) error {
	fmt.Fprintln(w)
	t := output.NewTable(w, "VALID API KEY", "NAME", "SCOPES", "CREATED")
	for page := (ask.Page{Limit: ask.MaxLimit}); ; {
		keys, err := st.Keys(ctx, page)
		if err != nil {
			return err
		}
		for _, k := range keys.Items {
			if k.Good(time.Now()) == nil {
				t.Row(k.ID, output.Plain(k.Name), access.Join(k.Scopes), output.Stamp(&k.CreatedAt))
			}
		}
		if page.After = keys.Next; page.After == "" {
			return t.Print(w)
		}
	}
}

func listPins(ctx context.Context, w io.Writer, st *store.Store, s settings.Settings) error {
	pins, err := st.TrustedKeys(ctx, federation.SiteID(s.SiteID))
	if err != nil {
		return err
	}
	fmt.Fprintln(w)
	t := output.NewTable(w, "SITE", "PINNED KEY", "SINCE")
	for _, p := range pins {
		t.Row(string(p.Site), p.Key, output.Stamp(&p.PinnedAt))
	}
	return t.Print(w)
}
