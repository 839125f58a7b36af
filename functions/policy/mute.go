package policy

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"
	"uuid"

	"github.com/auroramesh/auroramesh/internal/admin/activity"
	"github.com/auroramesh/auroramesh/internal/alert/mute"
	"github.com/auroramesh/auroramesh/internal/alert/sensorname"
	"github.com/auroramesh/auroramesh/internal/kit/badfield"
	"github.com/auroramesh/auroramesh/internal/kit/textutil"
	"github.com/auroramesh/auroramesh/internal/sharing/outbox"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	// applyInterval is the time after which the work of an interrupted request continues.
	applyInterval = 5 * time.Second
	// applyTime is how long a request waits until its rule is applied to the open alerts.
	applyTime = 2 * time.Second
	// previewPeriod is the period whose alerts a preview counts even if they are closed.
	previewPeriod = 30 * 24 * time.Hour
)

func (p policy) list(ctx context.Context, _ ask.None) (ask.MuteRuleList, error) {
	rules, err := p.store.MuteRules(ctx)
	if err != nil {
		return ask.MuteRuleList{}, err
	}
	sensors, err := p.store.KnownSensors(ctx)
	for i, r := range rules {
		if rules[i].Warning = mute.Warning(r); rules[i].Warning == "" && r.Policy == 0 {
			rules[i].Warning = sensorname.Check{Known: sensors}.Mute(r.NewMuteRule)
		}
	}
	return ask.MuteRuleList{Items: rules}, err
}

// add stores a mute rule and returns it with the number of open alerts that it has hidden.
func (p policy) add(ctx context.Context, n federation.NewMuteRule) (federation.MuteRule, error) {
	n = mute.New(n)
	if err := cmp.Or(n.ValidateUntil(p.now()), p.checkOrigin(ctx, n.Origin)); err != nil {
		return federation.MuteRule{}, err
	}
	sensors, err := p.store.KnownSensors(ctx)
	if err != nil {
		return federation.MuteRule{}, err
	}
	var notice string
	if n.MaxSeverity == "" {
		if n.MaxSeverity, notice, err = p.defaultLimit(ctx, n); err != nil {
			return federation.MuteRule{}, err
		}
	}
	id := uuid.NewV7()
	access.ChangeRecordOf(ctx).SetObjectIDs(activity.MuteRule, id.String())
	rule, err := p.store.AddMuteRule(ctx, id.String(), n, p.now())
	if err != nil {
		return rule, err
	}
	p.applySoon(ctx)
	rules, err := p.store.MuteRules(ctx)
	if err != nil { // the rule is stored, so the request has succeeded
		p.log.WarnContext(ctx, "counting the alerts of a new mute rule failed", "error", err)
	}
	for _, r := range rules {
		if r.ID == rule.ID {
			rule = r
		}
	}
	rule.Warning, rule.Notice = cmp.Or(mute.Warning(rule), sensorname.Check{Known: sensors}.Mute(n)), notice
	if rule.Hidden == 0 && rule.Origin == "" {
		preview, err := p.preview(ctx, ask.MutePattern{Rule: n})
		if err != nil {
			p.log.WarnContext(ctx, "comparing a new mute rule with the alerts of peers failed", "error", err)
		} else if len(preview.OnlyAt) > 0 {
			rule.Hint = "Only alerts of other sites match, and this rule does not hide them. Add it with the origin " +
				strings.Join(textutil.Strings(preview.OnlyAt), " or ")
		}
	}
	return rule, nil
}

// defaultLimit returns the highest severity of a rule that names none, and a sentence that says so.
func (p policy) defaultLimit(ctx context.Context, n federation.NewMuteRule) (federation.Severity, string, error) {
	if strings.Trim(n.Title, "* ") != "" {
		if matches, err := p.store.MatchesCritical(ctx, n); err != nil || matches {
			return federation.Critical, "The rule also hides critical alerts, because it names the title of one", err
		}
	}
	return federation.High, "The rule hides no critical alerts, because its highest severity is high by default", nil
}

// checkOrigin returns an error if the origin of a rule is set, and is no known peer.
func (p policy) checkOrigin(ctx context.Context, origin federation.SiteID) error {
	if origin == "" {
		return nil
	}
	peers, err := p.store.Peers(ctx, p.bus.Site().ID)
	if err != nil || slices.Contains(peers, origin) {
		return err
	}
	allowed := "no origin, for the alerts of this site"
	if len(peers) > 0 {
		allowed = "one of the peers " + strings.Join(textutil.Strings(peers), ", ") + "; or " + allowed
	}
	return badfield.Error("the mute rule is not valid", "origin", string(origin), allowed)
}

func (p policy) remove(ctx context.Context, r ask.MuteRuleID) (federation.MuteRule, error) {
	rule, err := p.store.DeleteMuteRule(ctx, r.ID, p.now())
	if err != nil {
		return rule, err
	}
	p.applySoon(ctx)
	return rule, nil
}

func (p policy) preview(ctx context.Context, m ask.MutePattern) (federation.MutePreview, error) {
	sensors, err := p.store.KnownSensors(ctx)
	if err != nil {
		return federation.MutePreview{}, err
	}
	rule := mute.New(m.Rule)
	if rule.MaxSeverity == "" {
		if rule.MaxSeverity, _, err = p.defaultLimit(ctx, rule); err != nil {
			return federation.MutePreview{}, err
		}
	}
	preview, err := p.store.PreviewMuteRule(ctx, rule, p.now().Add(-previewPeriod))
	preview.Warning = cmp.Or(mute.Warning(federation.MuteRule{NewMuteRule: rule}),
		sensorname.Check{Known: sensors}.Mute(rule))
	return preview, err
}

// applySoon applies a changed rule to the open alerts for a limited time. The schedule does the rest. A failure is only
// logged, because the change is stored.
func (p policy) applySoon(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, applyTime)
	defer cancel()
	if err := p.apply(ctx); err != nil {
		p.log.WarnContext(ctx, "applying the mute rules was interrupted, continuing later", "error", err)
	}
}

// apply applies all changed rules to the open alerts.
func (p policy) apply(ctx context.Context) error {
	for worked := false; ; worked = true {
		more, err := p.store.ApplyMuteRules(ctx, p.bus.Site().ID, p.now())
		if worked && (err != nil || !more) {
			outbox.Wake(ctx, p.bus, p.log)
		}
		if err != nil || !more {
			return err
		}
	}
}
