package audittrail

import (
	"cmp"
	"strconv"

	"github.com/auroramesh/auroramesh/functions/internal/peermute"
	"github.com/auroramesh/auroramesh/internal/admin"
	"github.com/auroramesh/auroramesh/internal/admin/activity"
	"github.com/auroramesh/auroramesh/internal/kit/textutil"
	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/drillreport"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// descriptions contains the description of each endpoint that changes something.
var descriptions = byEndpoint(
	on(ask.AppendTimeline, OfAlertEntry),
	on(admin.AssignAll, func(r admin.Assignments) access.Activity {
		return OfAlertEntry(r.Entry()).With("by_query", "true")
	}),
	on(ask.AppendToCase, caseEntry),
	on(ask.AddMuteRule, activity.OfMuteRule),
	on(peermute.Add, activity.OfMuteRule),
	on(ask.UpdateAlert, func(r ask.AlertUpdate) access.Activity { return activity.OfPatch(r.Patch).Of(r.ID) }),
	on(ask.UpdateMatching, func(r ask.MatchingUpdate) access.Activity {
		return activity.OfPatch(federation.AlertPatch{Status: r.Status, Duplicate: r.Duplicate}).With("by_query", "true")
	}),
	on(ask.Erase, func(r ask.NewErasure) access.Activity {
		return activity.OfErasure(r.Target).Of(r.ID).With("this_site_only", activity.Flag(r.ThisSiteOnly))
	}),
	on(ask.DeleteMuteRule, func(r ask.MuteRuleID) access.Activity { return activity.DeleteMuteRule.Of(r.ID) }),
	on(ask.OpenCase, func(r ask.NewCase) access.Activity {
		return activity.OpenCase.Of(r.ID).With("tlp", string(r.TLP)).With("sites", textutil.Strings(r.Sites)...).
			With("alerts", r.Alerts...)
	}),
	on(ask.WatchCase, func(r ask.CaseWatch) access.Activity {
		return activity.AddIndicators.With("values", count(r.Input.Values)).With("case", r.ID).
			With("confirm", activity.Flag(r.Input.Confirm))
	}),
	on(ask.AddIndicators, func(r ask.NewIndicators) access.Activity {
		return activity.AddIndicators.Of(r.List).With("values", count(r.Items)).With("confirm", activity.Flag(r.Confirm)).
			With("unconfirm", activity.Flag(r.Unconfirm))
	}),
	on(ask.ImportIndicators, func(r ask.IndicatorImport) access.Activity {
		if r.DryRun {
			return activity.PreviewIndicators.Of(r.List)
		}
		return activity.ImportIndicators.Of(r.List).With("values", count(r.Items)).With("file", r.SHA256).
			With("confirm", activity.Flag(r.Confirm))
	}),
	on(ask.WithdrawIndicators, func(r ask.WithdrawnIndicators) access.Activity {
		return activity.WithdrawIndicators.With("values", count(r.Items)).With("site", string(r.Site))
	}),

	on(ask.SetGate, func(r ask.GateChange) access.Activity {
		g := r.Gate
		return gate(activity.SetGate, r.GateOf, federation.GatePatch{
			MinSeverity: &g.MinSeverity, Sources: &g.Sources, ExceptSources: &g.ExceptSources, StripIOCs: &g.StripIOCs,
		})
	}),
	on(ask.UpdateGate, func(r ask.GateUpdate) access.Activity { return gate(activity.SetGate, r.GateOf, r.Patch) }),
	on(ask.ResetGate, func(r ask.GateOf) access.Activity {
		return gate(activity.ResetGate, r, federation.GatePatch{})
	}),
	on(ask.PublishPolicy, func(r ask.PolicyFiles) access.Activity {
		return activity.PublishPolicy.With("files", count(r.Files))
	}),
	on(ask.CreateKey, func(r ask.KeyRequest) access.Activity { return activity.OfNewKey(r.NewKey) }),
	on(ask.RevokeKey, func(r ask.KeyID) access.Activity { return activity.RevokeKey.Of(r.ID) }),
	on(admin.AddPerson, func(r admin.PersonChange) access.Activity { return person(activity.AddPerson, r) }),
	on(admin.SetRole, func(r admin.PersonChange) access.Activity { return person(activity.ChangePerson, r) }),
	on(admin.ResetPerson, func(r admin.PersonChange) access.Activity { return activity.ResetPerson.Of(r.Name) }),
	on(admin.RemovePerson, func(r admin.PersonChange) access.Activity { return activity.RemovePerson.Of(r.Name) }),
	on(admin.InviteSite, func(r admin.SiteChange) access.Activity { return activity.InviteSite.Of(string(r.Site)) }),
	on(admin.RevokeSite, func(r admin.SiteChange) access.Activity { return activity.RevokeSite.Of(string(r.Site)) }),
	on(ask.ForgetSite, func(r ask.SiteQuery) access.Activity { return activity.ForgetSite.Of(string(r.Site)) }),
	on(ask.PinKey, func(r ask.KeyOf) access.Activity {
		return activity.PinKey.Of(string(r.Site)).With("public_key", r.Key)
	}),
	on(ask.UnpinKey, func(r ask.TrustOf) access.Activity { return activity.UnpinKey.Of(string(r.Site)) }),
	on(ask.SetAgents, func(r federation.Agents) access.Activity {
		return activity.SetAgents.With("total", strconv.Itoa(r.Total)).With("online", strconv.Itoa(r.Online))
	}),
	on(ask.KeepDrill, func(r drillreport.Report) access.Activity { return activity.SaveDrill.Of(r.Run) }),
	on(ask.RetryDeadLetter, func(r ask.DeadLetterID) access.Activity {
		return activity.RetryDeadLetter.Of(strconv.FormatUint(r.ID, 10))
	}),
	on(ask.DropDeadLetter, func(r ask.DeadLetterID) access.Activity {
		return activity.DeleteDeadLetter.Of(strconv.FormatUint(r.ID, 10))
	}),
	on(problems.Mark, func(r problems.Marking) access.Activity {
		return activity.MarkProblem.Of(r.ID).With("until", activity.Time(&r.Mark.Until))
	}),
	on(problems.Unmark, func(r problems.Marking) access.Activity { return activity.UnmarkProblem.Of(r.ID) }),
	on(admin.TestSource, func(r admin.Named) access.Activity { return activity.TestSource.Of(r.Name) }),
	on(admin.TestTarget, func(r admin.Named) access.Activity { return activity.TestTarget.Of(r.Name) }),
	on(ask.SaveFunction, func(r ask.FunctionDefinition) access.Activity {
		saved := activity.SaveFunction.Of(r.Name).With("on", textutil.Strings(r.On)...).
			With("allow", textutil.Strings(r.Allow)...).With("max_tlp", string(r.MaxTLP)).With("from", string(r.From))
		if r.Auto {
			return saved.With("auto", "true")
		}
		return saved
	}),
	on(ask.ReleaseFunction, func(r ask.NewRelease) access.Activity { return activity.ReleaseFunction.Of(r.Name) }),
	on(ask.RollBackFunction, func(r ask.ReleaseTarget) access.Activity { return activity.RollBackFunction.Of(r.Name) }),
	on(ask.WithdrawFunction, func(r ask.ReleaseTarget) access.Activity { return activity.WithdrawFunction.Of(r.Name) }),
	on(ask.ApproveRelease, func(r ask.ReleaseApproval) access.Activity { return activity.ApproveRelease.Of(r.Name) }),
	on(ask.RemoveFunction, func(r ask.FunctionName) access.Activity { return activity.RemoveFunction.Of(r.Name) }),
	on(ask.CallFunction, func(r ask.FunctionTarget) access.Activity {
		return activity.CallFunction.Of(r.Name).With("alert", r.AlertID)
	}),
	on(ask.ReplayFunction, func(r ask.FunctionReplay) access.Activity { return activity.ReplayFunction.Of(r.Name) }),
)

type endpoint struct{ function, name string }

// description returns the activity for a valid request to an endpoint.
type description[Req any] func(Req) access.Activity

type described struct {
	endpoint
	description any // a [description] for the request type of the endpoint
}

func on[Req, Res any](e ask.Endpoint[Req, Res], d description[Req]) described {
	return described{endpoint{e.Function, e.Name}, d}
}

func byEndpoint(all ...described) map[endpoint]any {
	m := map[endpoint]any{}
	for _, d := range all {
		m[d.endpoint] = d.description
	}
	return m
}

// person adds the name and the role of a person to an activity. An invalid one may be any text.
func person(a access.Activity, c admin.PersonChange) access.Activity {
	if access.IsPersonName(c.Name) {
		a = a.Of(c.Name)
	}
	if r, err := access.ParseRole(string(c.Role)); err == nil {
		a = a.With("role", string(r))
	}
	return a
}

// OfAlertEntry returns the activity for a new entry about an alert.
func OfAlertEntry(r ask.NewTimelineEntry) access.Activity {
	a, in := activity.AssignAlert, r.Input
	switch {
	case in.Kind == federation.EntryNote:
		a = activity.AddAlertNote
	case in.Kind == federation.EntryEvidence:
		a = activity.AddAlertFile
	case in.Owner == nil: // the principal
	case *in.Owner == "":
		a = activity.UnassignAlert
	}
	return a.Of(r.AlertID)
}

func caseEntry(r ask.NewCaseEntry) access.Activity {
	in := r.Input
	a := activity.OfCaseEntry(in.Kind, in.Change).Of(r.CaseID)
	switch in.Kind { // only the fields of the kind are validated
	case federation.EntryOffered:
		return a.With("site", string(in.Offer.To))
	case federation.EntryTask:
		return a.With("done", activity.Flag(in.Task.Done))
	case federation.EntryInvited:
		return a.With("site", string(in.Site))
	case federation.EntryCaseAlert, federation.EntryAlertRemoved:
		return a.With("alerts", in.Alerts...)
	}
	return a.With("added_values", count(in.AddValues)).With("removed_values", count(in.RemoveValues)).
		With("close_at_origins", activity.Flag(in.CloseAtOrigins))
}

// gate adds a gate and its new values to an activity.
func gate(a access.Activity, of ask.GateOf, p federation.GatePatch) access.Activity {
	if p.MinSeverity != nil {
		a = a.With("min_severity", cmp.Or(string(*p.MinSeverity), notSet))
	}
	return a.Of(string(of.Peer)+"/"+string(of.Direction)).With("sources", list(p.Sources)...).
		With("except_sources", list(p.ExceptSources)...).With("strip_iocs", list(p.StripIOCs)...)
}

// notSet is the value of a setting that a change has cleared.
const notSet = "(not set)"

func list[T ~string](values *[]T) []string {
	switch {
	case values == nil:
		return nil
	case len(*values) == 0:
		return []string{notSet}
	}
	return textutil.Strings(*values)
}

// count returns the number of items as the value of a detail, which is left out if there are none.
func count[T any](items []T) string {
	if len(items) == 0 {
		return ""
	}
	return strconv.Itoa(len(items))
}
