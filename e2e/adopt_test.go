package e2e_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestAdoptedIndicatorsShareAndBlockNoMore(t *testing.T) {
	t.Parallel()
	m := start(t, meshtest.Options{Prepare: onlyAt(0, "INGEST_HOME=45.67.89.0/24")})
	heir, former := "--api-base="+m.Sites[0].API, "--api-base="+m.Sites[1].API
	expect := func(site, args string, code int, want string) string {
		t.Helper()
		got, out := run(t, nil, strings.Fields("indicators "+args+" "+site)...).finish(t)
		if got != code || !strings.Contains(out, want) {
			t.Fatalf("%s ended with %d, want %d and %q:\n%s", args, got, code, want, out)
		}
		return out
	}
	addedBy := func(site string) map[string]federation.Indicator {
		all := map[string]federation.Indicator{}
		for _, i := range parsed[ask.List[federation.Indicator]](t, "indicators", "--site", site, heir).Items {
			all[i.Value] = federation.Indicator{TLP: i.TLP, Until: i.Until, WatchOnly: i.WatchOnly, LeftOut: i.LeftOut}
		}
		return all
	}
	expect(former, "add bad.example 10.0.0.1 9.9.9.9 32.0.0.0/3 --tlp green --until 3d --reason test", 0, "")
	expect(former, "add 10.0.0.2 1.1.1.1 8.0.0.0/8 45.67.89.1 --yes --reason test", 0, "")
	expect(former, "add red.example withdrawn.example planted.example --reason test", 0, "")
	natstest.Eventually(t, "the indicators arrive", func() bool { return len(addedBy("site-b")) == 11 })
	expect(heir, "add red.example --tlp red --reason test", 0, "")
	expect(heir, "add withdrawn.example --reason test", 0, "")
	expect(heir, "withdraw withdrawn.example", 0, "")
	expect(heir, "withdraw planted.example --site site-b", 0, "")
	want, blocked := addedBy("site-b"), expect(heir, "export --type ip", 0, "10.0.0.2")
	want["red.example"] = addedBy("local")["red.example"]
	delete(want, "withdrawn.example")

	expect(heir, "adopt --yes --site=", 2, "invalid --site")
	expect(heir, "adopt --yes --site site-a", 2, "use another site")
	expect(heir, "adopt --yes --site site-x", 3, "does not know the site")
	expect(heir, "adopt --site site-b", 4, "bad.example")
	expect(heir, "adopt --yes --site site-b", 0, "8 adopted")
	expect(heir, "adopt --yes --site site-b", 0, "0 adopted")
	expect(heir, "withdraw 10.0.0.2 1.1.1.1 8.0.0.0/8 --site site-b", 0, "3 withdrawn")
	if diff := cmp.Diff(want, addedBy("local")); diff != "" {
		t.Errorf("own indicators (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(blocked, expect(heir, "export --type ip", 0, "")); diff != "" {
		t.Errorf("block list (-before +after):\n%s", diff)
	}
}
