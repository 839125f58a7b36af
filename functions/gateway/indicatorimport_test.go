package gateway_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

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
