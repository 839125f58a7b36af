package timeline

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// maxOwnValues is the highest number of values that people can add to one case.
const maxOwnValues = 500

func (t timeline) caseValues(ctx context.Context, of ask.CaseID) (all federation.CaseValues, err error) {
	c, err := t.getCase(ctx, of)
	if err != nil {
		return all, err
	}
	alerts, err := t.store.AlertsOfCase(ctx, c)
	if err != nil {
		return all, err
	}
	all.Items = c.AllValues(alerts)
	all.Related, err = t.store.RelatedCases(ctx, c.ID, all.Items)
	size := 0
	for i, v := range all.Items {
		if size += len(v.Value) + 100; size > maxTimeline { // 100: the other fields
			all.Items, all.Omitted = all.Items[:i], len(all.Items)-i
			break
		}
	}
	return all, err
}

// canonicalValue returns a value with its type, in the form in which alerts contain it. It keeps an unreadable one.
func canonicalValue(v federation.CaseValue) federation.CaseValue {
	kind, value, err := federation.ReadValue(v.Type, v.Value)
	if err != nil {
		return v
	}
	return federation.CaseValue{Type: kind, Value: value}
}

// notes returns one note for each value that is removed or new, and one for the text.
func (w caseChange) notes() (all []logdb.NewEntry, err error) {
	add := func(b federation.ValueNoteBody, text string) {
		b.Text = text
		all = append(all, logdb.NewEntry{Kind: federation.EntryNote, Body: b})
	}
	values := slices.Clone(w.c.Values)
	for _, v := range distinct(w.in.RemoveValues) {
		before, read := len(values), canonicalValue(v)
		values = slices.DeleteFunc(values, func(own federation.CaseValue) bool {
			isNamed := (own.Value == v.Value || own.Value == read.Value) && (v.Type == "" || own.Type == read.Type)
			if isNamed {
				add(federation.ValueNoteBody{Removes: own.EntryID}, "Removed an "+valueNoun(own))
			}
			return isNamed
		})
		if len(values) == before {
			return nil, fault.New(fault.NotFound,
				"the case has no own value %q: to remove a value of an alert, remove the alert", v.Value)
		}
	}
	for _, v := range w.in.AddValues {
		v = canonicalValue(v)
		if slices.ContainsFunc(values, func(o federation.CaseValue) bool { return o.Type == v.Type && o.Value == v.Value }) {
			continue
		}
		if values = append(values, v); len(values) > maxOwnValues {
			return nil, fault.New(fault.Conflict, "a case can have at most %d own values: remove some", maxOwnValues)
		}
		add(federation.ValueNoteBody{Adds: &v}, "Added the "+valueNoun(v)+" "+v.Value)
	}
	if text := strings.TrimSpace(w.in.Text); text != "" {
		add(federation.ValueNoteBody{}, text)
	}
	return all, nil
}

func valueNoun(v federation.CaseValue) string {
	if v.Type == federation.Asset {
		return "asset"
	}
	return "IOC"
}

// checkMayLeave returns a Conflict error if a case that other sites can join would get a value from an alert, an
// indicator or a case whose label forbids sharing.
func (t timeline) checkMayLeave(ctx context.Context, caseID string, added []federation.CaseValue) error {
	c, err := t.store.Case(ctx, caseID)
	if err != nil || c.IsLocal() {
		return err
	}
	var terms []federation.SearchTerm
	var values []string
	for _, v := range added {
		v = canonicalValue(v)
		terms, values = append(terms, federation.IndicatorTerm(v.Type, v.Value)), append(values, v.Value)
	}
	restricted, casesErr := t.store.InRestrictedCases(ctx, terms)
	inAlerts, alertsErr := t.store.OnlyInRestrictedAlerts(ctx, terms)
	for _, term := range inAlerts {
		restricted = append(restricted, term.Value)
	}
	indicators, err := t.store.ActiveIndicators(ctx, values, t.now())
	for _, i := range indicators {
		if !i.TLP.OrDefault().Shareable() {
			restricted = append(restricted, i.Value)
		}
	}
	if err := errors.Join(casesErr, alertsErr, err); err != nil || len(restricted) == 0 {
		return err
	}
	return fault.New(fault.Conflict, "these values are in alerts, indicators or cases that must not leave this site, and "+
		"each site in this case would see them: %s. To add them anyway, %s",
		strings.Join(distinct(restricted), ", "), ask.HowToConfirm)
}
