package console

import (
	"cmp"
	"context"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/functions/internal/peermute"
	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/alert/sensorname"
	"github.com/auroramesh/auroramesh/internal/kit/period"
	"github.com/auroramesh/auroramesh/internal/source/sensor"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// defaultMuteDays is the number of days for which a mute rule applies unless the person chooses another end.
const defaultMuteDays = 30

// untilTomorrow is a value of the parameter until in a link to the form.
const untilTomorrow = "tomorrow"

// muteRow is a mute rule of this site.
type muteRow struct {
	federation.MuteRule
	Fields []federation.MuteField
	Ended  bool
	Soon   bool // whether the rule ends within a day
}

func newMuteRow(r federation.MuteRule, now time.Time) muteRow {
	return muteRow{MuteRule: r, Fields: r.Fields(), Ended: !r.Until.After(now), Soon: r.Until.Sub(now) < 24*time.Hour}
}

// AddedQuery returns the query for the muted alerts of this site that have the fields of the new rule.
func (p policyPage) AddedQuery() string {
	terms := []string{"status:muted origin:local owner:none"}
	for _, f := range p.Added.NewMuteRule.Fields() {
		if strings.Trim(f.Pattern, "*") != "" {
			terms = append(terms, query.Like(query.Field(f.Name), f.Pattern))
		}
	}
	return strings.Join(terms, " ")
}

// muteForm is the form that adds a mute rule, with its preview.
type muteForm struct {
	Alert, Title string // the alert from which the person opened the form
	Fields       []muteInput
	Reason       string
	Until        string // a day, which is included
	MaxSeverity  federation.Severity
	Last         string // the last day that is allowed
	Errors       map[string]string
	Preview      *federation.MutePreview
	Failed       string // why there is no preview
	Restorable   bool   // whether a deleted rule can be added again, because its end has not passed
}

// muteInput is a field that an alert must match if Used is set.
type muteInput struct {
	Name, Label, Value string
	Used               bool
	Choices            []string // further values in the alert, or the known sensors
}

// muteLabels are the names and the labels of the fields of a mute rule.
var muteLabels = [][2]string{
	{"source", "Sensor"}, {"title", "Title"}, {"asset", "Asset"}, {"ioc", "IOC"}, {"origin", "Origin"},
}

// readMuteForm returns the form that the browser sent.
func readMuteForm(values url.Values) muteForm {
	f := muteForm{
		Alert: values.Get("alert"), Reason: values.Get("reason"), Until: values.Get("until"), Errors: map[string]string{},
		MaxSeverity: cmp.Or(federation.Severity(values.Get("max_severity")), federation.High),
	}
	for _, l := range muteLabels {
		f.Fields = append(f.Fields, muteInput{
			Name: l[0], Label: l[1], Value: values.Get(l[0]), Used: slices.Contains(values["use"], l[0]),
		})
	}
	return f
}

// fill sets the form to the narrowest rule that hides an alert, with the given one of its IOCs.
func (f *muteForm) fill(a federation.Alert, ioc federation.IOC) {
	values := map[string][]string{"source": {a.Sensor()}, "title": {a.Title}, "asset": a.AffectedAssets}
	f.MaxSeverity = a.Severity
	if a.Origin != nil {
		values["origin"] = []string{string(a.Origin.SiteID)}
	}
	if ioc.Value != "" {
		values["ioc"] = []string{ioc.Value}
	}
	for _, i := range a.IOCs {
		if !slices.Contains(values["ioc"], i.Value) {
			values["ioc"] = append(values["ioc"], i.Value)
		}
	}
	for i, field := range f.Fields {
		if of := values[field.Name]; len(of) > 0 {
			f.Fields[i].Value, f.Fields[i].Choices, f.Fields[i].Used = of[0], of[1:], true
		}
	}
}

// dropJoinedAsset deselects the asset of a suggested rule that would hide nothing. A rule with one asset does not hide
// an alert that other assets have joined. Without an IOC the asset stays, or the rule would cover every host.
func (k *Console) dropJoinedAsset(ctx context.Context, f *muteForm, a federation.Alert) error {
	if len(a.IOCs) == 0 || a.Occurrences < 2 || len(a.AffectedAssets) < 2 || !federation.WorkOpen.Matches(a) {
		return nil
	}
	preview, err := call(ctx, k, ask.PreviewMuteRule, ask.MutePattern{Rule: f.rule()})
	if err == nil && preview.Open == 0 {
		f.Fields[slices.IndexFunc(f.Fields, func(i muteInput) bool { return i.Name == "asset" })].Used = false
	}
	return err
}

// outsideIOC returns the main IOC of an alert. It prefers those that are no asset and do not belong to the site,
// because a rule with the address of the victim or its proxy would hide every attacker.
func (k *Console) outsideIOC(a federation.Alert) federation.IOC {
	var site sensor.Options
	for text := range strings.SplitSeq(k.Home, ",") {
		site.AddHome(text)
	}
	outside := slices.DeleteFunc(slices.Clone(a.IOCs), func(i federation.IOC) bool {
		address, err := netip.ParseAddr(i.Value)
		return site.IsHome(i) || err == nil && !address.IsGlobalUnicast() ||
			slices.ContainsFunc(a.AffectedAssets, func(asset string) bool { return strings.EqualFold(asset, i.Value) })
	})
	if len(outside) == 0 {
		return mainIOC(a.IOCs)
	}
	return mainIOC(outside)
}

// Limits returns the choices for the highest severity.
func (f muteForm) Limits() (all []choice) {
	limits := append([]federation.Severity{federation.AllSeverities}, federation.Severities()...)
	for _, s := range slices.Backward(limits) {
		all = append(all, choice{string(s), capitalise(string(s)), s == f.MaxSeverity})
	}
	return all
}

// HidesAnyCritical reports whether the rule hides critical alerts whatever their title is.
func (f muteForm) HidesAnyCritical() bool {
	rule := f.rule()
	return !rule.HasLimit() && strings.Trim(rule.Title, "* ") == ""
}

// IsWide reports whether the rule names neither an asset nor an IOC.
func (f muteForm) IsWide() bool {
	rule := f.rule()
	return strings.Trim(rule.Asset+rule.IOC, "* ") == ""
}

// Origin returns the peer whose alerts the rule hides, if any.
func (f muteForm) Origin() federation.SiteID { return f.rule().Origin }

// HrefWith returns the path of the same form for the alerts of a peer.
func (f muteForm) HrefWith(origin federation.SiteID) string {
	rule := f.rule()
	rule.Origin = origin
	values := muteValues(rule)
	values.Set("until", f.Until)
	return "/mutes/new?" + values.Encode()
}

// Severities returns the numbers of open alerts that the rule would hide, by severity, highest first.
func (f muteForm) Severities() (all []federation.AlertGroup) {
	for _, s := range federation.Severities() {
		if n := f.Preview.Severities[s]; n > 0 {
			all = append(all, federation.AlertGroup{Severity: s, Alerts: n})
		}
	}
	return all
}

// rule returns the mute rule that the form describes. It ends at the end of the chosen day.
func (f muteForm) rule() federation.NewMuteRule {
	n := federation.NewMuteRule{Reason: f.Reason, MaxSeverity: f.MaxSeverity}
	to := map[string]*string{
		"source": &n.Source, "title": &n.Title, "asset": &n.Asset, "ioc": &n.IOC, "origin": (*string)(&n.Origin),
	}
	for _, field := range f.Fields {
		if field.Used {
			*to[field.Name] = field.Value
		}
	}
	if end, ok := period.EndOfDay(f.Until); ok {
		n.Until = end
	}
	return n
}

// muteValues returns the parameters from which [readMuteForm] makes the form of a rule.
func muteValues(n federation.NewMuteRule) url.Values {
	values := url.Values{"reason": {n.Reason}, "until": {n.Until.Format(time.DateOnly)}}
	values.Set("max_severity", string(n.MaxSeverity))
	for _, f := range n.Fields() {
		values.Add("use", f.Name)
		values.Set(f.Name, f.Pattern)
	}
	return values
}

// showMuteForm shows the form with the alerts that the rule would hide. An alert fills the form at first.
func (k *Console) showMuteForm(w http.ResponseWriter, r *http.Request) {
	values := r.URL.Query()
	f := readMuteForm(values)
	if f.Alert != "" {
		a, err := call(r.Context(), k, ask.GetAlert, ask.AlertID{ID: f.Alert})
		if err != nil {
			k.showError(w, r, "mute", "Mute alerts", err)
			return
		}
		if f.Title = a.Title; !values.Has("source") {
			f.fill(a, k.outsideIOC(a))
			if err := k.dropJoinedAsset(r.Context(), &f, a); err != nil {
				f.Failed = k.errorText(r, err)
			}
		}
	}
	switch f.Until {
	case untilTomorrow:
		f.Until = k.Now().UTC().AddDate(0, 0, 1).Format(time.DateOnly)
	case "":
		f.Until = k.Now().UTC().AddDate(0, 0, defaultMuteDays).Format(time.DateOnly)
	}
	k.renderMuteForm(w, r, http.StatusOK, f)
}

func (k *Console) renderMuteForm(w http.ResponseWriter, r *http.Request, status int, f muteForm) {
	f.Last = k.Now().UTC().AddDate(0, 0, federation.MaxMuteDays).Format(time.DateOnly)
	sensor := &f.Fields[slices.IndexFunc(f.Fields, func(i muteInput) bool { return i.Name == "source" })]
	sensor.Choices = slices.DeleteFunc(sensorname.OfOrigin(k.knownSensors(r), f.Origin()),
		func(name string) bool { return name == sensor.Value })
	if pattern := (ask.MutePattern{Rule: f.rule()}); pattern.Validate() == nil {
		preview, err := call(r.Context(), k, ask.PreviewMuteRule, pattern)
		if err != nil {
			f.Failed = k.errorText(r, err)
		} else {
			f.Preview = &preview
		}
	}
	k.show(w, r, status, "mute", k.view(r, "mute", "Mute alerts", f))
}

func (k *Console) addMute(w http.ResponseWriter, r *http.Request) {
	f := readMuteForm(r.PostForm)
	rule := f.rule()
	added, err := callValid(r.Context(), k, peermute.AddEndpoint(rule), rule)
	if err == nil {
		http.Redirect(w, r, "/policy?added="+url.QueryEscape(added.ID), http.StatusSeeOther)
		return
	}
	problem := fault.Of(err)
	if problem.Code != fault.Invalid {
		k.showError(w, r, "mute", "Mute alerts", err)
		return
	}
	for _, field := range problem.Fields {
		name, text := field.Name, capitalise(strings.TrimPrefix(field.Allowed, "is "))+"."
		if i := slices.IndexFunc(f.Fields, func(i muteInput) bool { return i.Name == name }); i >= 0 {
			text = f.Fields[i].Label + ": " + text
		}
		if name != "reason" && name != "until" {
			name = "fields"
		}
		f.Errors[name] = text
	}
	k.renderMuteForm(w, r, http.StatusUnprocessableEntity, f)
}

func (k *Console) deleteMute(w http.ResponseWriter, r *http.Request) {
	id := ask.MuteRuleID{ID: r.PostForm.Get("id")}
	deleted, err := callValid(r.Context(), k, ask.DeleteMuteRule, id)
	if err != nil {
		k.showError(w, r, "policy", "Mute rules", err)
		return
	}
	values := muteValues(deleted.NewMuteRule)
	values.Set("deleted", deleted.ID)
	http.Redirect(w, r, "/policy?"+values.Encode(), http.StatusSeeOther)
}
