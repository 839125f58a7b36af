package restriction

import (
	"context"
	"crypto/hmac"
	"fmt"
	"log/slog"
	"strconv"
	"strings"

	"github.com/auroramesh/auroramesh/internal/store/restrictiondb"
)

// policyKey is the key of the restriction that names the policy of the site.
const policyKey = "policy"

// Token returns the text with which a peer can prove to the site that it has lost changes. It has the form
// "NUMBER[ NUMBER BODY].CODE": the newest change that only a person could repeat, and the whole change that names the
// policy, because the site can wait for that. The code keeps a peer from inventing a token.
func (c Copy) Token(ctx context.Context, log *slog.Logger) (string, error) {
	own, policy, err := c.store.TokenRestrictions(ctx)
	if err == nil && own.Number > 0 && own.Sequence == 0 { // the loss of an unconfirmed change must not need a person
		err = c.secure(ctx, log, own.Number)
	}
	text := strconv.FormatInt(own.Number, 10)
	if policy.Number > 0 {
		text += fmt.Sprintf(" %d %s", policy.Number, policy.Body)
	}
	return c.withCode(text), err
}

func (c Copy) withCode(text string) string {
	return text + "." + c.bus.MAC([]byte("restriction "+text))
}

// CheckToken begins a hold if the site lacks what a token names, and reports whether a change is lost. It ignores a
// token that this site has not made.
func (c Copy) CheckToken(ctx context.Context, token string) (isLost bool, err error) {
	text, _, _ := strings.Cut(token, ".")
	if !hmac.Equal([]byte(token), []byte(c.withCode(text))) {
		return false, nil
	}
	own, policy, hasPolicy := strings.Cut(text, " ")
	if hasPolicy {
		if err := c.restorePolicy(ctx, policy); err != nil {
			return false, err
		}
	}
	number, err := strconv.ParseInt(own, 10, 64)
	if err != nil || number == 0 {
		return false, err
	}
	isKnown, err := c.store.CheckToken(ctx, number, c.now())
	return !isKnown && err == nil, err
}

// restorePolicy stores the part of a token that names the policy, so that the site waits if it has an older one.
func (c Copy) restorePolicy(ctx context.Context, part string) error {
	first, body, _ := strings.Cut(part, " ")
	number, err := strconv.ParseInt(first, 10, 64)
	if err != nil {
		return err
	}
	has, err := c.store.HasRestriction(ctx, number)
	if err == nil && !has {
		r := restrictiondb.Restriction{Number: number, Key: policyKey, Body: []byte(body)}
		_, err = c.store.ImportRestriction(ctx, c.bus.Site().ID, r, c.now())
	}
	if err == nil {
		_, err = c.store.CheckPolicyHold(ctx, c.bus.Site().ID, c.now())
	}
	return err
}
