package gateway_test

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/indicator/blocklist"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const valuesPath = "/api/v1/indicators/values?type="

// withPassword sends a GET request with an API key as the password.
func (s *site) withPassword(t *testing.T, key, path string, headers ...string) response {
	t.Helper()
	basic := "Basic " + base64.StdEncoding.EncodeToString([]byte("any:"+key))
	return s.do(t, http.MethodGet, path, "", append(headers, "Authorization", basic)...)
}

// watch adds indicators of site-a.
func (s realSite) watch(t *testing.T, kind string, tlp federation.TLP, values ...string) {
	t.Helper()
	var all []federation.Indicator
	for _, v := range values {
		all = append(all, federation.Indicator{
			Type: kind, Value: v, Reason: "test", TLP: tlp, Until: time.Now().Add(time.Hour),
		})
	}
	if _, err := s.store.AddIndicators(t.Context(), "site-a", all, time.Now()); err != nil {
		t.Fatal(err)
	}
}

// allow publishes a policy with one allow list.
func (s realSite) allow(t *testing.T, list string) {
	t.Helper()
	client, err := apiclient.New(s.url, apiclient.APIKey(s.key(t, access.Admin)))
	if err != nil {
		t.Fatal(err)
	}
	var files []federation.PolicyFile
	for path, text := range map[string]string{"policy.yaml": "name: a\nallow_lists: [a.txt]\n", "a.txt": list} {
		f, err := client.UploadFile(t.Context(), strings.NewReader(text), int64(len(text)))
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, federation.PolicyFile{Path: path, SHA256: f.SHA256, Size: int64(len(text))})
	}
	if _, err := client.PublishPolicy(t.Context(), files); err != nil {
		t.Fatal(err)
	}
	natstest.Eventually(t, "the site applies the policy", func() bool {
		p, err := s.store.Policy(t.Context())
		return err == nil && p.Number > 0
	})
}

func TestListHasAllActiveValuesExceptRestrictedAndAllowedOnes(t *testing.T) {
	s := startRealSite(t)
	key := s.key(t, access.IndicatorsRead)
	var many []string
	for n := range 1100 { // more than one page
		many = append(many, fmt.Sprintf("host-%04d.example", n))
	}
	s.watch(t, "domain", "", append(many, "good.example", "withdrawn.example")...)
	s.watch(t, "domain", federation.TLPRed, "red.example")
	s.watch(t, "ip", "", "192.0.2.52/31")
	s.create(t, s.key(t, access.Admin), "/api/v1/indicators/withdraw",
		`{"items":[{"value":"withdrawn.example","type":"domain"}]}`)

	before := s.withPassword(t, key, valuesPath+"domain")
	tag := before.header.Get("Etag")
	if r := s.withPassword(t, key, valuesPath+"domain", "If-None-Match", tag); r.status != http.StatusNotModified {
		t.Errorf("an unchanged list has the status %d", r.status)
	}
	s.allow(t, "www.good.example\n192.0.2.53\n")
	want := strings.Join(many, "\n") + "\n"
	if r := s.withPassword(t, key, valuesPath+"domain", "If-None-Match", tag); string(r.body) != want {
		t.Errorf("status %d, %d bytes, want %d: %.200s", r.status, len(r.body), len(want), r.body)
	}
	if r := s.withPassword(t, key, valuesPath+"ipv4&format=iprep"); string(r.body) != "192.0.2.52/32,1,127\n" {
		t.Errorf("the addresses are %s", r.body)
	}
	key = s.key(t, access.IndicatorsRead, access.AlertsRead)
	if r := s.withPassword(t, key, valuesPath+"domain"); string(r.body) != want {
		t.Errorf("with alerts:read: status %d, %d bytes", r.status, len(r.body))
	}
}

func TestListFailsIfLaterPageFails(t *testing.T) {
	s := newSite(t, ":8000")
	answers(t, s, blocklist.Values, func(q blocklist.Query) (blocklist.Page, error) {
		if q.After.IsZero() {
			return blocklist.Page{Values: []string{"bad.example"}, Next: noon}, nil
		}
		return blocklist.Page{}, fault.New(fault.Unavailable, "the database is down")
	})
	r := s.do(t, http.MethodGet, valuesPath+"domain", "")
	if r.status != http.StatusServiceUnavailable || strings.Contains(string(r.body), "bad.example") {
		t.Errorf("got %d %s", r.status, r.body)
	}
}

type taxiiEnvelope struct {
	Objects []struct {
		ID, Name, Created, Modified string
		Revoked                     bool
		Markings                    []string `json:"object_marking_refs"`
	}
	Versions []string
	More     bool
	Next     string
}

func TestTAXIIServesObjectsVersionsAndMarkings(t *testing.T) {
	s := startRealSite(t)
	key := s.key(t, access.IndicatorsRead)
	s.watch(t, "domain", "", "a.example", "b.example")
	s.watch(t, "domain", federation.TLPRed, "red.example")
	get := func(path string) taxiiEnvelope {
		return decode[taxiiEnvelope](t, s.withPassword(t, key, taxiiObjects+path))
	}

	var names []string
	for page := get("?limit=2"); ; page = get("?limit=2&next=" + page.Next) {
		for _, o := range page.Objects {
			names = append(names, o.Name)
		}
		if !page.More {
			break
		}
	}
	const contents = "TLP:CLEAR TLP:GREEN TLP:AMBER TLP:AMBER+STRICT TLP:RED a.example b.example"
	if got := strings.Join(names, " "); got != contents {
		t.Fatalf("the collection contains %s", got)
	}
	a := get("?match[type]=indicator").Objects[0]
	for path, want := range map[string]int{
		a.ID + "/": 1, a.Markings[0] + "/": 1, a.ID + "/?match[version]=" + a.Modified: 1,
		a.ID + "/?match[version]=2020-01-01T00:00:00.000Z": 0, "?match[type]=marking-definition": 5,
	} {
		if got := get(path).Objects; len(got) != want {
			t.Errorf("%s: got %+v, want %d objects", path, got, want)
		}
	}
	if got := get(a.ID + "/versions/").Versions; len(got) != 1 || got[0] != a.Modified {
		t.Errorf("the versions are %v, want %s", got, a.Modified)
	}
	all := decode[taxiiEnvelope](t, s.withPassword(t, s.key(t, access.Admin), taxiiObjects)).Objects
	if r := s.withPassword(t, key, taxiiObjects+all[len(all)-1].ID+"/"); r.status != http.StatusNotFound {
		t.Errorf("the restricted object: %d %s", r.status, r.body)
	}
}

func TestTAXIIClientLearnsThatAllowedValueIsRevoked(t *testing.T) {
	natstest.Long(t)
	s := startRealSite(t)
	key := s.key(t, access.IndicatorsRead)
	s.watch(t, "ip", "", "192.0.2.53", "203.0.113.7")
	first := s.withPassword(t, key, taxiiObjects+"?match[type]=indicator")
	was := decode[taxiiEnvelope](t, first).Objects[0]
	s.allow(t, "192.0.2.0/24\n")
	var changes taxiiEnvelope
	natstest.Eventually(t, "the collection has a change", func() bool {
		path := taxiiObjects + "?added_after=" + first.header.Get("X-Taxii-Date-Added-Last")
		changes = decode[taxiiEnvelope](t, s.withPassword(t, key, path))
		return len(changes.Objects) > 0
	})
	if o := changes.Objects[0]; len(changes.Objects) != 1 || o.ID != was.ID || !o.Revoked || o.Modified <= was.Modified {
		t.Errorf("the changes are %+v, want a revocation of %+v", changes.Objects, was)
	}
}

func TestValueAllowedBeforeItWasAddedHasOneVersion(t *testing.T) {
	s := startRealSite(t)
	s.allow(t, "192.0.2.0/24\n")
	s.watch(t, "ip", "", "192.0.2.53")
	r := s.withPassword(t, s.key(t, access.IndicatorsRead), taxiiObjects+"?match[type]=indicator")
	if o := decode[taxiiEnvelope](t, r).Objects[0]; !o.Revoked || o.Modified != o.Created {
		t.Errorf("got %+v, want it revoked in its first version", o)
	}
}
