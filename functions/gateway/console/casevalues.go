package console

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/internal/indicator"
	"github.com/auroramesh/auroramesh/internal/kit/shortid"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// relatedCasesTimeout limits the time that the page of a case waits for the cases with the same IOC.
const relatedCasesTimeout = 2 * time.Second

// valueList contains the IOCs or the assets of a case.
type valueList struct{ Shown, Folded []caseValueRow }

// Count returns the number of values.
func (l valueList) Count() int { return len(l.Shown) + len(l.Folded) }

// caseValueRow is an IOC or an asset of a case.
type caseValueRow struct {
	iocRow
	RemoveFrom string // ID of the case, if the person can remove the value
}

// valuesOfCase returns the IOCs and assets of a case and its alerts.
func valuesOfCase(c federation.Case, rows []caseAlertRow) []federation.CaseValue {
	alerts := make([]federation.Alert, len(rows))
	for i, a := range rows {
		alerts[i] = a.Shown()
	}
	return c.AllValues(alerts)
}

func splitValues(values []federation.CaseValue) (iocs, assets []federation.IOC) {
	for _, v := range values {
		if i := (federation.IOC{Type: federation.IOCType(v.Type), Value: v.Value}); v.Type == federation.Asset {
			assets = append(assets, i)
		} else {
			iocs = append(iocs, i)
		}
	}
	return iocs, assets
}

// addValues adds the IOCs, the assets and the related cases to the page.
func (k *Console) addValues(ctx context.Context, p *casePage, values []federation.CaseValue, sites siteBook,
	mayWrite bool) {
	iocs, assets := splitValues(values)
	var rows []caseValueRow
	for _, i := range k.iocRows(ctx, slices.Concat(iocs, assets), sites.names) {
		row := caseValueRow{iocRow: i}
		if mayWrite && !p.Closed && slices.ContainsFunc(p.Values, func(v federation.CaseValue) bool {
			return v.Type == string(i.Type) && v.Value == i.Value
		}) {
			row.RemoveFrom = p.ID
		}
		rows = append(rows, row)
	}
	p.IOCs.Shown, p.IOCs.Folded = fold(rows[:len(iocs)])
	p.Assets.Shown, p.Assets.Folded = fold(rows[len(iocs):])
	if len(iocs) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, relatedCasesTimeout)
	defer cancel()
	if found, err := call(ctx, k, ask.CaseValues, ask.CaseID{ID: p.ID}); err == nil {
		p.Related = &found.Related
	}
}

// setValueFields makes f the form that adds IOCs and assets.
func (f *caseForm) setValueFields(values url.Values) {
	f.Heading, f.Button, f.Text = "Add IOCs and assets", "Add", "All participating sites see them."
	if f.Case.IsLocal() {
		f.Text = "They stay at this site."
	}
	field := func(name, label, hint string) formField {
		return formField{Name: name, Label: label, Hint: hint, Value: values.Get(name), Rows: 6, Max: federation.MaxNote,
			Optional: true}
	}
	f.Fields = []formField{
		field("iocs", "IOCs", "One per line, also defanged. A name that is no IOC becomes an asset."),
		field("assets", "Assets", "Affected hosts, addresses and accounts, one per line."),
	}
}

// enteredValues returns the values in the form that adds IOCs and assets.
func enteredValues(values url.Values) (all []federation.CaseValue) {
	for _, field := range []struct{ name, kind string }{{"iocs", ""}, {"assets", federation.Asset}} {
		lines, _ := valueLines(values.Get(field.name))
		for _, line := range lines {
			all = append(all, federation.CaseValue{Type: field.kind, Value: line})
		}
	}
	return all
}

// setIndicatorFields makes f the form that adds IOCs of the case as indicators.
func (f *caseForm) setIndicatorFields(all []federation.CaseValue, values url.Values) {
	f.Heading, f.Button = "Add the IOCs as indicators", "Add indicators"
	f.Text = "All sites see them and watch for them, except for the IOCs of alerts that must not leave this site."
	if f.Case.IsLocal() {
		f.Text = "The label " + f.Case.TLP.Mark() + " keeps them at this site."
	}
	f.Fields = []formField{{
		Name: "reason", Label: "Reason", Value: entered(values, "reason", "Case "+shortid.Of(f.Case.ID)),
		Max: federation.MaxIndicatorReason, Place: "whole", Hint: "Each site that gets the indicators sees it.",
	}}
	chosen := values["ioc"]
	if !values.Has("entry") { // the form is new
		for _, v := range indicator.SuggestedOfCase(all) {
			chosen = append(chosen, v.Value)
		}
	}
	iocs, _ := splitValues(all)
	for _, i := range iocs {
		f.IOCs = append(f.IOCs, choice{i.Value, iocName(i.Type), slices.Contains(chosen, i.Value)})
	}
	if !values.Has("entry") && len(chosen) < len(iocs) {
		f.Notice = "Assets, user agents, and internal addresses and names are not selected, because they also match " +
			"harmless alerts. To add one, select it."
	}
	if len(iocs) == 0 {
		f.Blocked = "The case has no IOCs."
	}
}

// saveCaseForm sends the request that one of the forms describes.
func (k *Console) saveCaseForm(r *http.Request, input ask.CaseInput) error {
	switch name, iocs := r.PathValue("form"), r.PostForm["ioc"]; {
	case name == "values" && len(input.AddValues) == 0:
		return fault.New(fault.Invalid, "enter at least one IOC or asset")
	case input.CloseAtOrigins && !input.CloseAlerts:
		return fault.New(fault.Invalid, "to close the alerts at other sites, also close them at this site")
	case input.CloseAlerts:
		if err := k.checkNotWorse(r, input.Seen); err != nil {
			return err
		}
		return k.appendCase(r.Context(), r.PathValue("id"), input)
	case name != "indicators":
		return k.appendCase(r.Context(), r.PathValue("id"), input)
	case len(iocs) == 0:
		return fault.New(fault.Invalid, "choose at least one IOC")
	default:
		_, err := call(r.Context(), k, ask.WatchCase, ask.CaseWatch{CaseID: ask.CaseID{ID: r.PathValue("id")},
			Input: ask.CaseIndicators{Values: iocs, Reason: r.PostForm.Get("reason"), Confirm: input.Confirm}})
		return err
	}
}
