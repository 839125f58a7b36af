package setup

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/auroramesh/auroramesh/app/sitedir"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/shared/fault"
)

var fingerprintForm = regexp.MustCompile(`^[0-9a-f]{64}$`)

// choice returns the next primary that the arguments name.
func (c JoinCommand) choice(own enrol.Site) (enrol.Choice, error) {
	chosen := enrol.Choice{Site: c.Follow, Fingerprint: strings.ToLower(strings.TrimSpace(c.Token))}
	var wrong fault.Fields
	switch {
	case strings.Contains(c.Token, enrol.TokenPrefix): // it is secret
		wrong.Add("--follow", string(c.Follow), "this flag only with a fingerprint, not with a token")
	case !fingerprintForm.MatchString(chosen.Fingerprint):
		wrong.Add("fingerprint", c.Token, "the 64 hexadecimal digits that `auroramesh promote --prepare` has printed")
	case c.Follow == own.ID || own.Hub:
		wrong.Add("--follow", string(c.Follow), "this flag only at sites that are neither the primary nor the standby")
	case c != JoinCommand{Token: c.Token, Follow: c.Follow}:
		wrong.Add("--follow", string(c.Follow), "this flag only without other flags, because the site keeps its settings")
	}
	return chosen, wrong.Err("the arguments are not valid")
}

// follow prepares the site for the next primary. If that has taken over since an earlier call, follow changes the
// files, for a site that does not run with serve.
func (c JoinCommand) follow(ctx context.Context, env *program.Env) error {
	dir, was, err := sitedir.Open()
	if err != nil {
		return err
	}
	chosen, errFlags := c.choice(was)
	next, errNext := dir.Successor()
	set, errSettings := settingsOf(dir)
	if err := errors.Join(errFlags, errNext, errSettings); err != nil {
		return err
	}
	isDue := false
	switch {
	case next != nil && next.Choice == chosen:
		isDue, err = dir.IsChangeOverDue(ctx, was, *next)
	case was.Mesh == chosen.Fingerprint:
		fmt.Fprintf(env.Out, "%s already follows %s. Nothing was changed.\n", was.ID, set.Primary)
		return nil
	default:
		err = enrol.AskSite(ctx, dir, was, set.NATSURL, enrol.FollowEndpoint, chosen)
	}
	if err != nil {
		return err
	}
	if !isDue {
		fmt.Fprintf(env.Out, "%s is ready for the next primary %s, and will stop using %s as its hub.\nWith serve, it "+
			"follows by itself. Otherwise, repeat this command when %[2]s is the primary.\n", was.ID, chosen.Site, set.Primary)
		return nil
	}
	if err := dir.ChangeOver(was, *next, func() error { return updateFunctions(env, dir, was) }); err != nil {
		return err
	}
	fmt.Fprintf(env.Out, "%s follows %s. Restart all processes of the site, including its NATS server.\n", was.ID, next.Site)
	return nil
}
