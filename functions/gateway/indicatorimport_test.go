package gateway_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const importPath = "/api/v1/indicators/import"

func TestClientImportsLongList(t *testing.T) {
	s := startRealSite(t)
	client := s.clientWith(t, access.AlertsWrite)
	n := ask.IndicatorImport{List: "long"}
	for i := range 2100 {
		n.Items = append(n.Items, ask.IndicatorInput{Value: fmt.Sprintf("host-%d.long.example", i)})
	}
	if got, err := client.ImportIndicators(t.Context(), n); err != nil || got.Added != 2100 || got.More {
		t.Errorf("first import: %+v, %v", got, err)
	}
	n.Items = n.Items[:100]
	_, err := client.ImportIndicators(t.Context(), n)
	if !fault.Is(err, fault.Conflict) || !strings.Contains(err.Error(), "withdraw 2000 of the 2100 values") {
		t.Errorf("import of a truncated list: %v", err)
	}
	n.Confirm = true
	if got, err := client.ImportIndicators(t.Context(), n); err != nil || got.Added != 0 || got.Withdrawn != 2000 {
		t.Errorf("confirmed import: %+v, %v", got, err)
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

func (s realSite) clientWith(t *testing.T, scopes ...access.Scope) *apiclient.Client {
	t.Helper()
	client, err := apiclient.New(s.url, apiclient.APIKey(s.key(t, scopes...)))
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
	client := s.clientWith(t, access.AlertsWrite, access.AlertsRead)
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
		Values: 3, Added: 1, Withdrawn: 1, Excluded: 1, Next: 4, Private: 1,
		LeftOut: &[]ask.LeftOutValues{{Risk: federation.RiskPrivateRange, Count: 1, Values: []string{"10.0.0.0/8"}}},
		Preview: &ask.ImportPreview{Added: []string{"new.example"}, Withdrawn: []string{"gone.example"}},
	}
	if diff := cmp.Diff(want, run(client, n)); diff != "" {
		t.Errorf("dry run: %s", diff)
	}
	want.Preview.Withdrawn = nil
	if diff := cmp.Diff(want, run(s.clientWith(t, access.AlertsWrite), n)); diff != "" {
		t.Errorf("dry run without the right to read: %s", diff)
	}
	n.DryRun, want.Preview = false, nil
	if diff := cmp.Diff(want, run(client, n)); diff != "" {
		t.Errorf("import: %s", diff)
	}
	if n.Private = true; run(client, n).Added != 1 {
		t.Error("the private network was not imported on request")
	}
}

func TestRiskyValueIsWatchedButBlockedOnlyIfConfirmed(t *testing.T) {
	s := startRealSite(t)
	client := s.clientWith(t, access.AlertsWrite, access.AlertsRead)
	key := s.key(t, access.IndicatorsRead)
	expect := func(step string, watched int, blocked string) {
		t.Helper()
		page, err := client.Indicators(t.Context(), federation.IndicatorQuery{})
		list := s.do(t, http.MethodGet, "/api/v1/indicators/values?type=ip", "", "X-API-Key", key)
		got := strings.Join(slices.Sorted(strings.FieldsSeq(string(list.body))), " ")
		if err != nil || len(page.Items) != watched || got != blocked {
			t.Fatalf("%s: %d watched and %q blocked, want %d and %q: %v", step, len(page.Items), got, watched, blocked, err)
		}
		objects := string(s.do(t, http.MethodGet, taxiiObjects, "", "X-API-Key", key).body)
		if strings.Count(objects, `"pattern":`)-strings.Count(objects, `"revoked":true`) != len(strings.Fields(blocked)) {
			t.Fatalf("%s: TAXII has other valid values than %q: %s", step, blocked, objects)
		}
	}
	add := func(values string, confirm bool, watchOnly int) {
		t.Helper()
		n := ask.NewIndicators{Items: indicatorItems(values), Reason: "scan", Confirm: confirm}
		if got, err := client.AddIndicators(t.Context(), n); err != nil || got.WatchOnly != watchOnly {
			t.Fatalf("%s: got %+v, %v, want %d only watched", values, got, err, watchOnly)
		}
	}
	load := func(n ask.IndicatorImport, values string, watchOnly int) {
		t.Helper()
		n.Items = indicatorItems(values)
		if got, err := client.ImportIndicators(t.Context(), n); err != nil || got.WatchOnly != watchOnly {
			t.Fatalf("%s: got %+v, %v, want %d only watched", values, got, err, watchOnly)
		}
	}

	load(ask.IndicatorImport{List: "decoys", TLP: "red"}, "10.9.9.1 172.16.0.0/12", 0)
	load(ask.IndicatorImport{List: "decoys"}, "10.9.9.1 172.16.0.0/12", 0)
	expect("red list", 2, "")
	_, err := client.AddIndicators(t.Context(), ask.NewIndicators{Items: indicatorItems("172.16.0.9"), Reason: "scan"})
	if !fault.Is(err, fault.Conflict) || !strings.Contains(err.Error(), "block lists") {
		t.Errorf("address in a red network: %v", err)
	}

	load(ask.IndicatorImport{List: "a", Private: true}, "10.1.1.1 192.168.0.0/16", 0)
	expect("confirmed list", 4, "10.1.1.1 192.168.0.0/16")
	load(ask.IndicatorImport{List: "a"}, "10.1.1.1 192.168.0.0/16", 1)
	expect("unconfirmed list", 3, "")
	load(ask.IndicatorImport{List: "b", Private: true}, "10.1.1.1", 0)
	load(ask.IndicatorImport{List: "a"}, "10.1.1.1", 1)
	expect("one of two lists confirmed", 3, "10.1.1.1")
	load(ask.IndicatorImport{List: "b"}, "10.1.1.1", 0) // it stays blocked until the next import of a
	load(ask.IndicatorImport{List: "a", Empty: true}, "", 0)
	expect("unconfirmed successor", 3, "")

	add("203.0.113.99 10.1.2.6 fd00::/8", false, 2)
	expect("by hand", 6, "203.0.113.99")
	add("10.1.2.6", true, 0)
	add("10.1.2.6", false, 0)
	expect("confirmed before", 6, "10.1.2.6 203.0.113.99")

	load(ask.IndicatorImport{List: "c", Private: true, Confirm: true}, "45.0.0.77/3 8.8.8.8 own.example", 3)
	expect("a list confirms no other risk", 9, "10.1.2.6 203.0.113.99")
	add("8.8.8.8", true, 0)
	add("8.8.8.8", false, 0)
	load(ask.IndicatorImport{List: "c"}, "45.0.0.77/3 8.8.8.8 own.example", 2)
	expect("confirmed value of a list", 9, "10.1.2.6 203.0.113.99 8.8.8.8")
	undo := ask.NewIndicators{Items: indicatorItems("8.8.8.8 10.1.2.6"), Reason: "scan", Confirm: true, Unconfirm: true}
	if _, err := client.AddIndicators(t.Context(), undo); err != nil {
		t.Fatal(err)
	}
	expect("confirmations ended", 9, "203.0.113.99")
}
