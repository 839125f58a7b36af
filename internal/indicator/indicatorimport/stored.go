package indicatorimport

import (
	"context"
	"net/url"
	"strings"

	"github.com/auroramesh/auroramesh/internal/indicator/feed"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Lister returns a page of the indicators of a site.
type Lister func(context.Context, federation.IndicatorQuery) (ask.List[federation.Indicator], error)

// Stored returns the values that a site has imported from a list, including those that have ended.
func Stored(ctx context.Context, indicators Lister, list string) feed.StoredValues {
	return func(visit func(kind, value string)) error {
		q := federation.IndicatorQuery{List: list, WithShared: true, State: federation.IndicatorsAll}
		return eachImported(ctx, indicators, q, func(i federation.Indicator) { visit(i.Type, i.Value) })
	}
}

// isCorrected reports whether a list has a better reading of a stored value: the host of a URL without a path, or the
// value without the note after it. Such a value is not missing, so its withdrawal needs no confirmation.
func isCorrected(stored key, index map[key]int) bool {
	has := func(kind, value string) bool {
		_, ok := index[key{kind, value}]
		return ok
	}
	if u, err := url.Parse(stored.value); err == nil && stored.kind == string(federation.URL) && u.Path == "" {
		return has(string(federation.Domain), u.Hostname()) || has(string(federation.IP), u.Hostname())
	}
	for _, separator := range []string{"%7C", "|", ";", ","} {
		if value, _, ok := strings.Cut(stored.value, separator); ok && has(stored.kind, value) {
			return true
		}
	}
	return false
}
