package apiclient_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestIncidentIsSentOnlyToSiteThatAcceptsIt(t *testing.T) {
	for field, want := range map[string]int32{"incident": 2, "changed_at": 2, "closed": 0} {
		var descriptions, incidents atomic.Int32
		site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			if r.URL.Path == "/openapi.json" {
				descriptions.Add(1)
				fmt.Fprintf(w, `{"components":{"schemas":{"NewAlert":{"properties":{%q:{}}}}}}`, field)
				return
			}
			if body, err := io.ReadAll(r.Body); err == nil {
				incidents.Add(int32(strings.Count(string(body), `"incident"`) + strings.Count(string(body), `"changed_at"`)))
			}
			fmt.Fprint(w, `{"items":[{}]}`)
		}))
		t.Cleanup(site.Close)
		client, err := apiclient.New(site.URL)
		if err != nil {
			t.Fatal(err)
		}
		records := []federation.NewAlert{{Title: "Malware", ExternalID: "7", Incident: true, ChangedAt: new(time.Now())}}
		if _, err := client.RaiseRecords(t.Context(), records); err != nil {
			t.Fatal(err)
		}
		if _, err := client.RaiseRecord(t.Context(), records[0]); err != nil {
			t.Fatal(err)
		}
		if incidents.Load() != want || descriptions.Load() != 1 || !records[0].Incident {
			t.Errorf("site with the field %s: %d incidents, want %d; %d requests for the description; records: %+v", field,
				incidents.Load(), want, descriptions.Load(), records)
		}
	}
}
