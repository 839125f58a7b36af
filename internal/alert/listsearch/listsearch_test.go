package listsearch

import (
	"testing"

	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestHostIsSearchedOnlyIfURLMayLeaveSite(t *testing.T) {
	for _, c := range []struct {
		state    federation.SearchState
		withheld bool
		want     string
	}{
		{federation.SearchComplete, false, "evil.example"},
		{federation.SearchTimeout, false, "evil.example"},
		{federation.SearchComplete, true, ""},
		{federation.SearchNotSearched, false, ""},
	} {
		r := Result{Withheld: c.withheld}
		r.Type, r.Value, r.Items = federation.URL, "https://evil.example:8443/a", []federation.Found{{State: c.state}}
		if got := r.hostToSearch(); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
