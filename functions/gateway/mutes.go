package gateway

import (
	"context"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/auroramesh/auroramesh/functions/internal/peermute"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const mutesPath = "/api/v1/mutes"

func (g *gateway) registerMutes(api huma.API) {
	op := operation(http.MethodGet, mutesPath, "list-mute-rules", tagAlerts, "List mute rules",
		"Returns the mute rules of this site, newest first. Rules whose end has passed hide no new alerts, but their alerts "+
			"stay muted until the rule is deleted.")
	forwardEmpty(g, api, op, ask.MuteRules)

	op = operation(http.MethodPost, mutesPath, "add-mute-rule", tagAlerts, "Mute alerts",
		"Hides the alerts that match all given fields from the queue, and does not share them. It applies to the open and "+
			"the new alerts of this site. In a field, * stands for any text, and upper and lower case are equal. Alerts that "+
			"peers already have stay there. With origin, it hides the alerts of that peer instead, at this site only.",
		http.StatusConflict)
	op.DefaultStatus = http.StatusCreated
	registerBody(api, op,
		func(ctx context.Context, in *body[federation.NewMuteRule]) (*answer[federation.MuteRule], error) {
			return reply(call(ctx, g, peermute.AddEndpoint(in.Value), in.Value))
		}, map[string]*huma.Example{
			"scanner": {Summary: "Mute the alerts of a scanner", Value: federation.NewMuteRule{
				Source: "suricata", Asset: "scan-02", Reason: "weekly vulnerability scan",
				Until: time.Date(2027, 1, 23, 0, 0, 0, 0, time.UTC),
			}},
		})

	op = operation(http.MethodDelete, mutesPath+"/{id}", "delete-mute-rule", tagAlerts, "Delete a mute rule",
		"Deletes a mute rule and returns it. Its open alerts return to the queue unless another rule matches them, and "+
			"the sharing gates decide about them again.",
		http.StatusForbidden, http.StatusNotFound)
	forward(g, api, op, ask.DeleteMuteRule, func(r *ask.MuteRuleID) []binding {
		return []binding{bind(&r.ID, inPath("id", "ID of the mute rule", &huma.Schema{Type: huma.TypeString}))}
	})
}

// muteDocs documents the schemas of mute rules.
func muteDocs() map[string]schemaDocs {
	fields := func() schemaDocs {
		return schemaDocs{
			"source": doc("Source of the alerts", length(0, federation.MaxSource)),
			"title":  doc("Title of the alerts", length(0, federation.MaxTitle)),
			"asset":  doc("An affected asset of the alerts, or a network", length(0, federation.MaxAsset)),
			"ioc":    doc("An IOC of the alerts, or a network", length(0, federation.MaxIOCValue)),
			"origin": doc("ID of the peer whose alerts the rule hides; absent for the alerts of this site"),
			"reason": doc("Why the alerts need no attention", length(1, federation.MaxReason)),
			"until":  doc("When the rule stops hiding new alerts, at most 90 days ahead"),
			"max_severity": doc("Highest severity that the rule hides, or all. The default of a request is high, or "+
				"critical if the title matches a critical alert. The default in a policy is all",
				oneOf(append(federation.Severities(), federation.AllSeverities))),
			"networks": doc("Set by the site if a network in asset or ioc matches its addresses, as in a query. " +
				"Absent in rules of version 0.5.0 and older. A request need not set it"),
		}
	}
	rule := fields()
	rule["id"] = doc("ID of the rule", length(36, 36))
	rule["added_at"] = doc("When the rule was added")
	rule["person"] = doc("Who added the rule; empty if unknown", length(0, ask.MaxOwner))
	rule["verified"] = doc("Whether this person had signed in")
	rule["hidden"] = doc("Number of alerts that the rule has hidden", atLeast(0))
	rule["policy"] = doc("Number of the policy that contains the rule; absent if a person at this site added it",
		atLeast(1))
	rule["warning"] = doc("Set if the source of a rule of this site matches no known sensor, " +
		"or if its network matches no address")
	rule["hint"] = doc("Set if a rule that was just added has no origin, but matches only alerts of peers")
	rule["notice"] = doc("Set if the site has chosen max_severity for a rule that was just added")
	rule["applying"] = doc("Whether the site still compares older open alerts with the rule")
	return map[string]schemaDocs{
		"NewMuteRule": fields(), "MuteRule": rule, "MuteRuleList": {"items": doc("The rules, newest first")},
	}
}
