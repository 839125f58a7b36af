package gateway_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
)

const importPath = "/api/v1/indicators/import"

// withoutImport returns the address of a proxy in front of the site. As with version 0.2.0, imports have no route.
func (s realSite) withoutImport(t *testing.T) string {
	t.Helper()
	to, err := url.Parse(s.url)
	if err != nil {
		t.Fatal(err)
	}
	proxy := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(to)
		r.Out.URL.Path = strings.Replace(r.Out.URL.Path, importPath, "/api/v1/indicators/unknown", 1)
	}})
	t.Cleanup(proxy.Close)
	return proxy.URL
}

func TestClientImportsLongListWithAndWithoutRoute(t *testing.T) {
	s := startRealSite(t)
	for name, c := range map[string]struct{ url, key string }{
		"new": {s.url, s.key(t, access.AlertsWrite)},
		"old": {s.withoutImport(t), s.key(t, access.AlertsWrite, access.AlertsRead)},
	} {
		client, err := apiclient.New(c.url, apiclient.APIKey(c.key))
		if err != nil {
			t.Fatal(err)
		}
		n := ask.IndicatorImport{List: name}
		for i := range 2100 {
			n.Items = append(n.Items, ask.IndicatorInput{Value: fmt.Sprintf("host-%d.%s.example", i, name)})
		}
		if got, err := client.ImportIndicators(t.Context(), n); err != nil || got.Added != 2100 || got.More {
			t.Errorf("%s: first import: %+v, %v", name, got, err)
		}
		n.Items = n.Items[:100]
		_, err = client.ImportIndicators(t.Context(), n)
		if !fault.Is(err, fault.Conflict) || !strings.Contains(err.Error(), "withdraw 2000 of the 2100 values") {
			t.Errorf("%s: import of a truncated list: %v", name, err)
		}
		n.Confirm = true
		if got, err := client.ImportIndicators(t.Context(), n); err != nil || got.Added != 0 || got.Withdrawn != 2000 {
			t.Errorf("%s: confirmed import: %+v, %v", name, got, err)
		}
	}
}

func TestImportNeedsScopeAndValidBodyAndIsAudited(t *testing.T) {
	s := startRealSite(t)
	const items = `"items":[{"value":"203.0.113.7"}]`
	const valid = `{"list":"a",` + items + `}`
	contains(t, s.do(t, http.MethodPost, importPath, valid, "X-API-Key", s.key(t, access.AlertsRead)),
		http.StatusForbidden, "alerts:write")
	key := s.key(t, access.Admin)
	contains(t, s.do(t, http.MethodPost, importPath, valid, "X-API-Key", key), http.StatusOK, `"added":1`)
	audit := decode[ask.List[access.Entry]](t, s.do(t, http.MethodGet, "/api/v1/access/audit", "", "X-API-Key", key))
	records := 0
	for _, e := range audit.Items {
		if e.Action == "POST "+importPath && e.Result == http.StatusOK {
			records++
		}
	}
	if records != 1 {
		t.Errorf("%d audit records of the import in %+v", records, audit.Items)
	}
	for body, want := range map[string]string{
		`{"list":" ",` + items + `}`:                   "1 to 100 characters",
		`{"list":"a","items":[]}`:                      "or a file in sha256",
		`{"list":"a","sha256":"ff"}`:                   "64 characters",
		`{"list":"a","sha256":"ff",` + items + `}`:     "either items or sha256",
		`{"list":"a","skip":-1,` + items + `}`:         "the value of next",
		`{"list":"a","items":[{"value":"203.0.113"}]}`: "items[0].value",
	} {
		contains(t, s.do(t, http.MethodPost, importPath, body, "X-API-Key", key), http.StatusUnprocessableEntity, want)
	}
}

func (s realSite) clientWith(t *testing.T, url string, scopes ...access.Scope) *apiclient.Client {
	t.Helper()
	client, err := apiclient.New(url, apiclient.APIKey(s.key(t, scopes...)))
	if err != nil {
		t.Fatal(err)
	}
	return client
}

func indicatorItems(values string) (items []ask.IndicatorInput) {
	for v := range strings.FieldsSeq(values) {
		items = append(items, ask.IndicatorInput{Value: v})
	}
	return items
}

func TestDryRunPredictsImportAndChangesNothing(t *testing.T) {
	s := startRealSite(t)
	client := s.clientWith(t, s.url, access.AlertsWrite, access.AlertsRead)
	run := func(c *apiclient.Client, n ask.IndicatorImport) ask.IndicatorsImported {
		got, err := c.ImportIndicators(t.Context(), n)
		if err != nil {
			t.Fatal(err)
		}
		return got
	}
	run(client, ask.IndicatorImport{List: "a", Items: indicatorItems("same.example gone.example both.example no.example")})
	run(client, ask.IndicatorImport{List: "b", Items: indicatorItems("both.example")})
	if _, err := client.WithdrawIndicators(t.Context(), ask.WithdrawnIndicators{Items: indicatorItems("no.example")}); err != nil {
		t.Fatal(err)
	}
	n := ask.IndicatorImport{List: "a", Items: indicatorItems("same.example new.example no.example 10.0.0.0/8"), DryRun: true}
	want := ask.IndicatorsImported{
		Values: 3, Added: 1, Withdrawn: 1, Excluded: 1, Next: 3, Private: 1,
		Preview: &ask.ImportPreview{Added: []string{"new.example"}, Withdrawn: []string{"gone.example"}},
	}
	if diff := cmp.Diff(want, run(client, n)); diff != "" {
		t.Errorf("dry run: %s", diff)
	}
	want.Preview.Withdrawn = nil
	if diff := cmp.Diff(want, run(s.clientWith(t, s.url, access.AlertsWrite), n)); diff != "" {
		t.Errorf("dry run without the right to read: %s", diff)
	}
	old := s.clientWith(t, s.withoutImport(t), access.AlertsWrite, access.AlertsRead, access.SitesRead)
	if _, err := old.ImportIndicators(t.Context(), n); !fault.Is(err, fault.Unsupported) {
		t.Errorf("dry run at an older site: %v", err)
	}
	n.DryRun, want.Preview = false, nil
	if diff := cmp.Diff(want, run(client, n)); diff != "" {
		t.Errorf("import: %s", diff)
	}
	if n.Private = true; run(client, n).Added != 1 {
		t.Error("the private network was not imported on request")
	}
}

func TestPrivateIndicatorNeedsConfirmation(t *testing.T) {
	s := startRealSite(t)
	client := s.clientWith(t, s.url, access.AlertsWrite)
	n := ask.NewIndicators{Items: indicatorItems("172.16.0.0/12"), Reason: "scan", TLP: "red"}
	if _, err := client.AddIndicators(t.Context(), n); err != nil {
		t.Fatalf("an indicator that stays at the site: %v", err)
	}
	for value, want := range map[string]string{
		"0.0.0.0/1": "reserved", "127.0.0.1": "reserved", "fd00::/8": "reserved", "172.16.0.9": "must not leave this site",
	} {
		n := ask.NewIndicators{Items: indicatorItems(value), Reason: "scan"}
		if _, err := client.AddIndicators(t.Context(), n); !fault.Is(err, fault.Conflict) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", value, err, want)
		}
		n.Confirm = true
		if got, err := client.AddIndicators(t.Context(), n); err != nil || got.Added != 1 {
			t.Errorf("%s, confirmed: %+v, %v", value, got, err)
		}
	}
}
