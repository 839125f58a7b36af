package functions_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/functions/alertquery"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

func TestExportContainsMatchingAlertsWhole(t *testing.T) {
	server := natstest.Start(t, "site-a")
	st := storetest.Open(t)
	bus := natstest.Bus(t, server, "site-a", "alertquery")
	natstest.Run(t, bus, alertquery.New(st, bus, time.Now))
	client := natstest.Bus(t, server, "site-a", "test")

	description := strings.Repeat("long ", 3000)
	const alerts = 250 // more than a page of a search
	var want []string
	for i := range alerts {
		title := fmt.Sprint("login ", i) // alerts with the same title would become one
		if i%2 == 0 {
			title = fmt.Sprint("beacon ", i)
			want = append(want, fmt.Sprintf("id-%03d", i))
		}
		n := federation.NewAlert{Title: title, Severity: federation.High, Source: "edr", Description: description, RawLog: "raw"}
		if _, _, err := st.RaiseAlert(t.Context(), n.Alert(fmt.Sprintf("id-%03d", i), noon.Add(time.Duration(i)*time.Second)), nil); err != nil {
			t.Fatal(err)
		}
	}
	slices.Reverse(want)
	owner := func([]federation.Entry) (logdb.NewEntry, error) {
		return logdb.NewEntry{Kind: federation.EntryOwner, Body: federation.OwnerBody{Owner: "ada"}}, nil
	}
	if _, err := st.AppendEntry(t.Context(), "site-a", "id-007", noon, owner); err != nil {
		t.Fatal(err)
	}
	export := func(r ask.ExportRequest) (ids []string) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), natstest.Limit)
		defer cancel()
		for {
			part, err := function.Ask(ctx, client, "site-a", ask.ExportAlerts, r)
			if err != nil {
				t.Fatal(err)
			}
			for _, a := range part.Items {
				if ids = append(ids, a.ID); a.Description != description || a.RawLog != "" {
					t.Fatalf("%s has a description of %d characters and the raw log %q", a.ID, len(a.Description), a.RawLog)
				}
			}
			if part.Next.IsZero() {
				return ids
			}
			r.After = part.Next
		}
	}
	if got := export(ask.ExportRequest{}); len(got) != alerts || len(slices.Compact(slices.Sorted(slices.Values(got)))) != alerts {
		t.Errorf("got %d alerts, want each of %d once", len(got), alerts)
	}
	if got := export(ask.ExportRequest{WorkRequest: ask.WorkRequest{Text: "beacon"}}); !slices.Equal(got, want) {
		t.Errorf("a search exported %d alerts, want %d: %v", len(got), len(want), got)
	}
	if got := export(ask.ExportRequest{WorkRequest: ask.WorkRequest{Owner: "ada"}}); !slices.Equal(got, []string{"id-007"}) {
		t.Errorf("the alerts of an owner are %v", got)
	}
	if got := export(ask.ExportRequest{WorkRequest: ask.WorkRequest{Owner: ask.OwnerNone}, Until: noon.Add(10 * time.Second)}); len(got) != 9 {
		t.Errorf("the first ten alerts without an owner are %v", got)
	}
}
