package activity

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/textutil"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// OfPatch returns the activity for a change of alerts. It names the edited fields, but not their texts.
func OfPatch(p federation.AlertPatch) access.Activity {
	a := ChangeAlert
	switch {
	case p.Retraction != "":
		a = RetractAlert
	case p.Status == federation.Resolved, p.Status == federation.FalsePositive:
		a = CloseAlert
	case p.Status == federation.New:
		a = ReopenAlert
	}
	return a.With("status", string(p.Status)).With("duplicate", Flag(p.Duplicate)).
		With("severity", string(p.Severity)).With("tlp", string(p.TLP)).With("fields", setFields(map[string]bool{
		"title": p.Title != nil, "description": p.Description != nil, "asset_type": p.AssetType != nil,
		"affected_assets": p.AffectedAssets != nil, "iocs": p.IOCs != nil, "mitre_techniques": p.MitreTechniques != nil,
	})...)
}

var caseVerbs = map[federation.EntryKind]string{
	federation.EntryNote:         AddAlertNote.Verb,
	federation.EntryEvidence:     AddAlertFile.Verb,
	federation.EntryCaseAlert:    "add alerts to",
	federation.EntryAlertRemoved: "remove alerts from",
	federation.EntryTask:         "set task of",
	federation.EntryInvited:      "share",
	federation.EntryOffered:      "offer",
	federation.EntryWithdrawn:    "withdraw offer of",
	federation.EntryAccepted:     "accept",
	federation.EntryRejected:     "reject",
	federation.EntryTakenOver:    "take over",
}

// OfCaseEntry returns the activity for a new entry of a case. The change may be nil.
func OfCaseEntry(kind federation.EntryKind, c *federation.ChangedBody) access.Activity {
	a := words(cmp.Or(caseVerbs[kind], ChangeCase.Verb), Case)
	switch {
	case kind != federation.EntryChanged || c == nil:
		return a
	case c.Closed != nil && *c.Closed:
		a = CloseCase
	case c.Closed != nil:
		a = ReopenCase
	case text(c.Assignee) != "":
		a = AssignCase
	case c.Assignee != nil:
		a = UnassignCase
	}
	return a.With("verdict", text(c.Verdict)).With("severity", text(c.Severity)).
		With("fields", setFields(map[string]bool{"title": c.Title != nil, "summary": c.Summary != nil})...)
}

// OfErasure returns the activity for an erasure.
func OfErasure(target federation.ErasureTarget) access.Activity {
	return words(Erase.Verb, strings.ReplaceAll(string(target), "_", " "))
}

// OfMuteRule returns the activity for a new mute rule. It names the fields that the rule compares, but not their texts.
func OfMuteRule(n federation.NewMuteRule) access.Activity {
	return AddMuteRule.With("fields", setFields(map[string]bool{
		"source": n.Source != "", "title": n.Title != "", "asset": n.Asset != "", "ioc": n.IOC != "",
	})...).With("origin", string(n.Origin)).With("until", Time(&n.Until)).
		With("max_severity", string(n.MaxSeverity))
}

// OfNewKey returns the activity for a new API key.
func OfNewKey(n access.NewKey) access.Activity {
	return CreateKey.With("name", n.Name).With("scopes", textutil.Strings(n.Scopes)...).
		With("expires_at", Time(n.ExpiresAt))
}

// IDs returns the objects of an activity. It does not divide a name, which may contain a comma.
func IDs(a access.Activity) []string {
	if slices.Contains([]string{Alert, ExportAlerts.Object, Case, Indicators}, a.Object) {
		return strings.Split(a.ObjectIDs, ", ")
	}
	return []string{a.ObjectIDs}
}

// Flag returns the value of a detail that is left out unless it is set.
func Flag(isSet bool) string {
	if isSet {
		return "true"
	}
	return ""
}

// Time returns the value of a detail that is an optional time.
func Time(t *time.Time) string {
	if t == nil || t.IsZero() {
		return ""
	}
	return t.UTC().Format(time.RFC3339)
}

func text[T ~string](value *T) string {
	if value == nil {
		return ""
	}
	return string(*value)
}

func setFields(fields map[string]bool) (names []string) {
	for name, isSet := range fields {
		if isSet {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}
