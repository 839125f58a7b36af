package mute

import (
	"slices"
	"strings"
	"unicode"

	"github.com/auroramesh/auroramesh/internal/alert/match"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Matcher contains mute rules in a form that is fast to compare with many alerts.
type Matcher []rule

type rule struct {
	id                        string
	source, title, asset, ioc string // in lower case
	origin                    federation.SiteID
	limit                     int // rank of the highest severity; 0: none
	assetNetwork, iocNetwork  network
}

// Rules returns the matcher for mute rules.
func Rules(rules []federation.MuteRule) Matcher {
	all := make(Matcher, len(rules))
	for i, r := range rules {
		all[i] = rule{
			id: r.ID, source: strings.ToLower(r.Source), title: foldTitle(r.Title), asset: strings.ToLower(r.Asset),
			ioc: strings.ToLower(r.IOC), origin: r.Origin, limit: r.MaxSeverity.Rank(),
		}
		if r.Networks {
			all[i].assetNetwork = readNetwork(all[i].asset)
			all[i].iocNetwork = readNetwork(all[i].ioc)
		}
	}
	return all
}

// network matches addresses as a network in a query does. It is nil for a text that is no network.
type network func(value string) bool

func readNetwork(text string) network {
	q, err := match.Read(text, false)
	if err != nil || q.Type != federation.IP || !strings.Contains(text, "/") {
		return nil
	}
	var set match.Set // unlike the question, it parses the network only once
	set.Add(text, q)
	return func(value string) bool { return len(set.Find(string(federation.IP), value)) > 0 }
}

func (n network) has(value string) bool { return n != nil && n(value) }

// Match returns the ID of the first rule that matches the values that an alert shows, or an empty string.
//
// If other assets have joined the alert through further records, an asset must match all of them. Otherwise the rule
// for a scanner would hide the other hosts that contact the same address. No asset matches a
// [federation.PossibleProxy], because the rule for a proxy would hide all attacks behind it.
func (m Matcher) Match(a federation.Alert) string {
	if i := m.Index(a, federation.Tracking{}); i >= 0 {
		return m[i].id
	}
	return ""
}

// Index returns the index of the first rule that matches an alert, or -1. The former title, assets and IOCs in
// former count as values of the alert.
func (m Matcher) Index(a federation.Alert, former federation.Tracking) int {
	var origin federation.SiteID
	if a.Origin != nil {
		origin = a.Origin.SiteID
	}
	if !slices.ContainsFunc(m, func(r rule) bool { return r.origin == origin }) {
		return -1
	}
	source, title := strings.ToLower(a.Sensor()), foldTitle(a.Title)
	formerTitle := foldTitle(former.FormerTitle)
	proxies := a.PossibleProxies()
	hosts := slices.DeleteFunc(slices.Clone(a.AffectedAssets), func(s string) bool { return slices.Contains(proxies, s) })
	var assets, iocs []string
	for _, asset := range slices.Concat(hosts, former.FormerAssets) {
		assets = append(assets, strings.ToLower(asset))
	}
	for _, i := range a.IOCs {
		iocs = append(iocs, strings.ToLower(i.Value))
	}
	for _, value := range former.FormerIOCs {
		iocs = append(iocs, strings.ToLower(value))
	}
	present := assets[:len(hosts)]
	hasJoined := a.Occurrences > 1 && (a.Tracking.IsIOC || a.Origin != nil)
	for i, r := range m {
		isAsset := func(asset string) bool { return matchesPattern(r.asset, asset) || r.assetNetwork.has(asset) }
		isIOC := func(ioc string) bool { return matchesPattern(r.ioc, ioc) || r.iocNetwork.has(ioc) }
		isOther := func(asset string) bool { return !isAsset(asset) }
		switch {
		case r.origin != origin,
			r.limit > 0 && a.Severity.Rank() > r.limit,
			r.source != "" && !matchesPattern(r.source, source),
			r.title != "" && !matchesPattern(r.title, title) && !matchesPattern(r.title, formerTitle),
			r.asset != "" && !slices.ContainsFunc(assets, isAsset),
			r.asset != "" && hasJoined && (slices.ContainsFunc(present, isOther) || a.AssetsTotal > len(a.AffectedAssets)),
			r.ioc != "" && !slices.ContainsFunc(iocs, isIOC):
		default:
			return i
		}
	}
	return -1
}

// foldTitle returns a title in lower case, with plain spaces in place of others. A title that is copied from a web page
// can have no-break spaces.
func foldTitle(title string) string {
	return strings.Map(func(c rune) rune {
		if unicode.IsSpace(c) {
			return ' '
		}
		return unicode.ToLower(c)
	}, title)
}

// matchesPattern reports whether a text matches a pattern, in which "*" stands for any text.
func matchesPattern(pattern, text string) bool {
	start, rest, hasStar := strings.Cut(pattern, "*")
	if !hasStar {
		return pattern == text
	}
	if !strings.HasPrefix(text, start) {
		return false
	}
	text = text[len(start):]
	for {
		part, next, more := strings.Cut(rest, "*")
		if !more {
			return strings.HasSuffix(text, part)
		}
		at := strings.Index(text, part)
		if at < 0 {
			return false
		}
		text, rest = text[at+len(part):], next
	}
}
