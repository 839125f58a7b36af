package cases

import (
	"context"
	"fmt"
	"strings"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/prompt"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

type inviteCmd struct {
	caseFlags
	Site string `arg:"" predict:"site" help:"ID of the site."`
	Yes  bool   `short:"y" help:"Invite the site although the command has warned about it."`
}

func (*inviteCmd) Help() string {
	return `The site sees the whole case, also what was written before. An invitation cannot be undone.

Example:
  auroramesh cases invite 0192f3a0-7c1e-7d5a-9b1e-3f6c2a1d4e5f site-c`
}

// Run invites a site.
func (c *inviteCmd) Run(ctx context.Context, env *program.Env) error {
	return c.change(ctx, env,
		ask.CaseInput{Kind: federation.EntryInvited, Site: federation.SiteID(c.Site), Confirm: c.Yes},
		func(changed federation.Case) string {
			return fmt.Sprintf("Invited %s to the case %q. Sites that see it: %s.", c.Site, changed.Title,
				readers(changed))
		})
}

type offerCmd struct {
	caseFlags
	Site       string `arg:"" predict:"site" help:"ID of the site that is to own the case."`
	Assessment string `placeholder:"TEXT" help:"What has happened (required)."`
	LastAction string `placeholder:"TEXT" help:"What was done last (required)."`
	NextStep   string `placeholder:"TEXT" help:"What to do next (required)."`
	Blockers   string `placeholder:"TEXT" help:"What prevents progress, or none (required)."`
	Yes        bool   `short:"y" help:"Offer the case although the command has warned about it."`
}

func (*offerCmd) Help() string {
	return `This site owns the case until the other one accepts it. On a terminal, the command asks for missing texts.

Example:
  auroramesh cases offer 0192f3a0-7c1e-7d5a-9b1e-3f6c2a1d4e5f site-b --assessment "one host is infected" \
    --last-action "the host is isolated" --next-step "examine the memory image" --blockers none`
}

// Run offers a case to another site.
func (c *offerCmd) Run(ctx context.Context, env *program.Env) error {
	var wrong fault.Fields
	for _, f := range []struct {
		flag, question string
		text           *string
	}{
		{"--assessment", "What has happened?", &c.Assessment},
		{"--last-action", "What was done last?", &c.LastAction},
		{"--next-step", "What is the next step?", &c.NextStep},
		{"--blockers", "What prevents progress? If nothing does, enter none.", &c.Blockers},
	} {
		if strings.TrimSpace(*f.text) != "" {
			continue
		}
		if output.IsTerminal(env.In) && output.IsTerminal(env.Err) {
			var err error
			if *f.text, err = prompt.ReadLine(ctx, env, f.question+" "); err != nil {
				return err
			}
		}
		if strings.TrimSpace(*f.text) == "" {
			wrong.Add(f.flag, "", "is required")
		}
	}
	if err := wrong.Err("the offer is not complete"); err != nil {
		return err
	}
	offer := &federation.OfferBody{
		To: federation.SiteID(c.Site), Assessment: c.Assessment, LastAction: c.LastAction, NextStep: c.NextStep,
		Blockers: c.Blockers,
	}
	return c.change(ctx, env, ask.CaseInput{Kind: federation.EntryOffered, Offer: offer, Confirm: c.Yes},
		func(changed federation.Case) string {
			return fmt.Sprintf("Offered the case %q to %s. Until %s accepts it, %s owns it.", changed.Title, c.Site,
				c.Site, changed.Owner)
		})
}

type acceptCmd struct{ caseFlags }

func (*acceptCmd) Help() string {
	return `"auroramesh cases --status offered" lists the cases that other sites offer to this one.

Example:
  auroramesh cases accept 0192f3a0-7c1e-7d5a-9b1e-3f6c2a1d4e5f`
}

// Run accepts a case.
func (c *acceptCmd) Run(ctx context.Context, env *program.Env) error {
	return c.change(ctx, env, ask.CaseInput{Kind: federation.EntryAccepted}, func(changed federation.Case) string {
		text := fmt.Sprintf("%s owns the case %q.", changed.Owner, changed.Title)
		if changed.Offer != nil {
			text += " Next step: " + changed.Offer.NextStep
		}
		return text
	})
}

type rejectCmd struct {
	caseFlags
	Reason string `placeholder:"TEXT" help:"Reason, for the other site."`
}

func (*rejectCmd) Help() string {
	return `Example:
  auroramesh cases reject 0192f3a0-7c1e-7d5a-9b1e-3f6c2a1d4e5f --reason "nobody is on duty here tonight"`
}

// Run rejects a case.
func (c *rejectCmd) Run(ctx context.Context, env *program.Env) error {
	return c.change(ctx, env, ask.CaseInput{Kind: federation.EntryRejected, Reason: c.Reason},
		func(changed federation.Case) string {
			return fmt.Sprintf("Rejected the case %q. %s still owns it.", changed.Title, changed.Owner)
		})
}

type withdrawCmd struct {
	caseFlags
	Reason string `placeholder:"TEXT" help:"Reason, for the timeline."`
}

func (*withdrawCmd) Help() string {
	return `If the other site has accepted the case before the withdrawal arrives there, it owns the case.

Example:
  auroramesh cases withdraw 0192f3a0-7c1e-7d5a-9b1e-3f6c2a1d4e5f`
}

// Run withdraws an offer.
func (c *withdrawCmd) Run(ctx context.Context, env *program.Env) error {
	return c.change(ctx, env, ask.CaseInput{Kind: federation.EntryWithdrawn, Reason: c.Reason},
		func(changed federation.Case) string {
			text := fmt.Sprintf("Withdrew the offer of the case %q.", changed.Title)
			if o := changed.Offer; o != nil && o.State == federation.OfferOpen {
				text += fmt.Sprintf(" You can offer it again when %s has confirmed this. If %s had accepted it before, %s owns it.",
					o.To, o.To, o.To)
			}
			return text
		})
}

type takeOverCmd struct {
	caseFlags
	Reason string `placeholder:"TEXT" help:"Reason, for the timeline."`
	Yes    bool   `short:"y" help:"Take the case over although its owner may still work on it."`
}

func (*takeOverCmd) Help() string {
	return `The link to the owner must be down. The owner may only be cut off and still work on the case,
so the command needs --yes, unless the owner was retired, rebuilt or removed with "auroramesh sites forget".

If the owner returns, it becomes a participant. If several sites take over the same case, all
sites agree on one of them.

Example:
  auroramesh cases take-over 0192f3a0-7c1e-7d5a-9b1e-3f6c2a1d4e5f --yes --reason "site-a is offline"`
}

// Run takes over a case.
func (c *takeOverCmd) Run(ctx context.Context, env *program.Env) error {
	return c.change(ctx, env, ask.CaseInput{Kind: federation.EntryTakenOver, Reason: c.Reason, Confirm: c.Yes},
		func(changed federation.Case) string {
			return fmt.Sprintf("%s owns the case %q.", changed.Owner, changed.Title)
		})
}
