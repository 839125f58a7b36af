package functions_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/functions/alertquery"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// JSON needs six bytes for a control character, so 200 of these alerts do not fit into one response.
func TestListContinuesAfterLastAlertThatFits(t *testing.T) {
	server := natstest.Start(t, "site-a")
	st := storetest.Open(t)
	bus := natstest.Bus(t, server, "site-a", "alertquery")
	natstest.Run(t, bus, alertquery.New(st, bus, time.Now))
	client := natstest.Bus(t, server, "site-a", "test")

	const alerts = ask.MaxLimit
	for i := range alerts {
		n := federation.NewAlert{Title: fmt.Sprint(i, strings.Repeat("\x01", 250)), Severity: federation.High, Source: "edr", Description: strings.Repeat("\x01", 600)}
		a := n.Alert(fmt.Sprintf("id-%03d", i), noon.Add(time.Duration(i)*time.Second))
		if _, _, err := st.RaiseAlert(t.Context(), a, nil); err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), natstest.Limit)
	defer cancel()
	for name, f := range map[string]ask.AlertFilter{
		"newest first": {}, "highest severity first": {Sort: federation.HighestSeverityFirst},
		"latest change first": {Sort: federation.LatestChangeFirst}, "oldest first": {Sort: federation.OldestFirst},
		"changes": {Changed: federation.Cursor{At: noon.Add(-time.Hour), ID: "0"}, Settled: noon.Add(time.Hour)},
	} {
		f.Limit = ask.MaxLimit
		seen, pages := map[string]bool{}, 0
		for len(seen) < alerts {
			page, err := function.Ask(ctx, client, "site-a", ask.ListAlerts, f)
			if err != nil {
				t.Fatal(err)
			}
			if len(page.Items) == 0 || page.Next == "" && len(seen)+len(page.Items) < alerts {
				t.Fatalf("%s: the list ends after %d of %d alerts", name, len(seen)+len(page.Items), alerts)
			}
			pages++
			for _, a := range page.Items {
				if seen[a.ID] {
					t.Errorf("%s: %s is on two pages", name, a.ID)
				}
				seen[a.ID] = true
			}
			if page.Next == "" {
				break
			}
			next, err := federation.ParseCursor("next", page.Next)
			if err != nil {
				t.Fatal(err)
			}
			if f.Changed.IsZero() {
				f.After = next
			} else {
				f.Changed = next
			}
		}
		if pages == 1 {
			t.Errorf("%s: all alerts fit into one response", name)
		}
	}
	some, err := function.Ask(ctx, client, "site-a", ask.ListAlerts, ask.AlertFilter{Page: ask.Page{Limit: ask.MaxLimit}, Fields: []string{"title"}})
	if err != nil || len(some.Items) != alerts || !strings.HasPrefix(some.Items[0].Title, fmt.Sprint(alerts-1)) || some.Items[0].Description != "" {
		t.Errorf("with only their titles, a page has %d alerts, %v", len(some.Items), err)
	}
}
