package indicator

import (
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/internal/kit/reserved"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// SuggestedOfCase returns the IOCs that become indicators unless a person chooses others. It omits those that would
// match harmless alerts at other sites, and IOCs of alerts that are also assets of the case.
func SuggestedOfCase(values []federation.CaseValue) []federation.CaseValue {
	isAsset := map[string]bool{}
	for _, v := range values {
		if v.Type == federation.Asset {
			isAsset[strings.ToLower(v.Value)] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(values), func(v federation.CaseValue) bool {
		return v.Type == federation.Asset || isUnspecific(v) || v.EntryID == "" && isAsset[strings.ToLower(v.Value)]
	})
}

// localTopLevels are the last labels of names that have a meaning only within a network.
var localTopLevels = []string{
	"local", "localhost", "localdomain", "internal", "intranet", "lan", "home", "corp", "private", "arpa",
}

// isUnspecific reports whether an IOC is a user agent, or has a private or reserved address or a local name.
func isUnspecific(v federation.CaseValue) bool {
	host := v.Value
	switch federation.IOCType(v.Type) {
	case federation.UserAgent:
		return true
	case federation.IP:
		return reserved.Overlaps(host)
	case federation.Domain:
	case federation.Email:
		host = host[strings.LastIndex(host, "@")+1:]
	case federation.URL:
		u, err := url.Parse(host)
		if err != nil || u.Host == "" {
			return false
		}
		host = u.Hostname()
	default:
		return false
	}
	if _, err := netip.ParseAddr(host); err == nil {
		return reserved.Overlaps(host)
	}
	labels := strings.Split(strings.TrimSuffix(strings.ToLower(host), "."), ".")
	return len(labels) == 1 || slices.Contains(localTopLevels, labels[len(labels)-1])
}
