package console

import (
	"github.com/auroramesh/auroramesh/internal/sharing/policyeffect"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// guidePolicy returns the section of the style guide for the policy.
func (k *Console) guidePolicy() guideSection {
	own := k.Site.ID
	rules := federation.Policy{
		Name: "group-baseline", Gate: federation.GateSetting{MinSeverity: federation.High, ExceptSources: []string{"lab"}},
		Severity: []federation.SeverityRule{{Source: "wazuh", Title: "sshd: brute*", Set: federation.Medium}},
		Mute: []federation.NewMuteRule{
			{Source: "suricata", Asset: "scan-02", Reason: "weekly scan", Until: guideTime.AddDate(0, 0, 60)},
		},
	}
	site := func(id federation.SiteID, name string, number int64, publisher federation.SiteID) federation.SitePolicy {
		return federation.SitePolicy{
			Site: id, Name: name, PolicyState: federation.PolicyState{Publisher: publisher, Number: number},
		}
	}
	stricter, away, old := site("site-01", "Site 1", 14, own), site("site-02", "Site 2", 13, own),
		site("site-04", "Site 4", 0, "")
	stricter.Stricter, stricter.Pending, away.UnreachableSince, old.Unsupported = true, true, &guideTime, true
	var inForce policyPage
	k.addPolicy(&inForce, ask.PolicyOverview{
		SiteID: own, Publisher: own, Problem: "policy 15 is not applied: resolvers.txt: no reachable site has the file",
		Policy: &ask.PolicyInForce{Number: 14, Person: "Ana", PublishedAt: guideTime, Rules: rules,
			Files:    []federation.PolicyFile{{Path: "policy.yaml", Size: 512}},
			Replaces: 13, Changes: policyeffect.Changes(federation.Policy{}, rules, guideTime)},
		Sites: []federation.SitePolicy{
			site(own, k.Site.Name, 14, own), stricter, away, site("site-03", "Site 3", 3, "site-01"), old,
		},
	})
	inForce.MayPublish = true
	inForce.Mutes = []muteRow{
		newMuteRow(federation.MuteRule{ID: "guide", NewMuteRule: rules.Mute[0], Policy: 14, Hidden: 220}, guideTime),
	}
	none := policyPage{Form: true, FormError: "The folder has no file policy.yaml."}
	k.addPolicy(&none, ask.PolicyOverview{
		SiteID: own, Publisher: own, Sites: []federation.SitePolicy{site(own, k.Site.Name, 0, own)},
	})
	tried := ask.TriedPolicy{Number: 15, Replaces: 14, Rules: rules,
		Changes: policyeffect.Changes(federation.Policy{AllowLists: []string{"resolvers.txt"}}, rules, guideTime),
		Sites: []ask.TriedSite{{Site: own, State: federation.SearchComplete, PolicyEffect: federation.PolicyEffect{
			Alerts: 10_000, SharedToday: 212, WithPolicy: 198, NotAllowed: 29, Muted: 35, OtherSeverity: 120,
		}}}}
	for _, state := range []federation.SearchState{
		federation.SearchTimeout, federation.SearchUnreachable, ask.OtherPublisher, federation.SearchUnsupported,
	} {
		tried.Sites = append(tried.Sites, ask.TriedSite{
			Site: "site-01", Name: "Site 1", State: state, UnreachableSince: &guideTime, Publisher: "site-01",
		})
	}
	part := func(name, template string, data any) guidePart {
		return guidePart{Name: name, HTML: k.part("policy", template, data, true)}
	}
	return guideSection{"Policy", false, []guidePart{
		part("in force, with a problem", "live", inForce), part("form with an error", "live", none),
		part("tested", "trial", k.newTrial(tried)),
	}}
}
