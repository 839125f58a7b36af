package federation_test

import (
	"fmt"
	"testing"

	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestFormerOwnerKeepsSiteWhenAlertIsReturned(t *testing.T) {
	var entries []federation.Entry
	for i, step := range []struct {
		site          federation.SiteID
		author, owner string
		want          federation.SiteID
	}{
		{"site-b", "Ben", "Ben", "site-b"},
		{"site-a", "Ana", "Ana", "site-a"},
		{"site-a", "Ana", "Ben", "site-b"},
		{"site-a", "Ana", "Carla", "site-a"},
		{"site-c", "Ben", "Ben", "site-c"},
	} {
		body, err := federation.Marshal(federation.OwnerBody{Owner: step.owner, Replaces: federation.ReplacedOwners(entries)})
		if err != nil {
			t.Fatal(err)
		}
		entries = append(entries, federation.Entry{
			ID: fmt.Sprint(i), Kind: federation.EntryOwner, Site: step.site, Person: step.author, Body: body,
		})
		if got := federation.Owners(entries); len(got) != 1 || got[0].Person != step.owner || got[0].Site != step.want {
			t.Errorf("step %d: got %+v, want %s of %s", i, got, step.owner, step.want)
		}
	}
}
