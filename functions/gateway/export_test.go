package gateway_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// exported is the response to a request for an export.
type exported struct {
	status int
	name   string // the header Content-Disposition
	body   string
	err    error // of reading the body
}

func export(t *testing.T, s *site, query string) exported {
	t.Helper()
	resp, err := http.Get(s.url + "/api/v1/alerts/export?" + query)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	return exported{resp.StatusCode, resp.Header.Get("Content-Disposition"), string(body), err}
}

// exportsParts answers requests for an export with n parts of two alerts each, and then with the error.
func exportsParts(t *testing.T, s *site, n int, end error) {
	t.Helper()
	answers(t, s, ask.ExportAlerts, func(r ask.ExportRequest) (ask.ExportPage, error) {
		part := 0
		if !r.After.IsZero() {
			if _, err := fmt.Sscanf(r.After.ID, "part-%d", &part); err != nil {
				return ask.ExportPage{}, err
			}
		}
		if part == n {
			return ask.ExportPage{}, end
		}
		var page ask.ExportPage
		for i := range 2 {
			alert := federation.NewAlert{Title: r.Query, Severity: federation.High, Source: "edr"}
			page.Items = append(page.Items, alert.Alert(fmt.Sprintf("alert-%d-%d", part, i), noon))
		}
		page.Next = federation.Cursor{At: noon, ID: fmt.Sprintf("part-%d", part+1)}
		return page, nil
	})
}

func TestExportContainsAllPartsInEachFormat(t *testing.T) {
	s := newSite(t, "127.0.0.1:8000")
	exportsParts(t, s, 3, nil)
	for format, lines := range map[string]int{"csv": 7, "json": 8, "ndjson": 6} {
		e := export(t, s, "severity=HIGH&q=x&format="+format)
		if e.err != nil || e.status != http.StatusOK {
			t.Fatalf("%s: %+v", format, e)
		}
		if got := strings.Count(e.body, "\n"); got != lines || strings.Count(e.body, "severity:HIGH x") != 6 {
			t.Errorf("%s has %d lines, want %d with 6 titles: %s", format, got, lines, e.body)
		}
		want := "attachment; filename=alerts-site-a-2026-01-31." + format
		if e.name != want {
			t.Errorf("%s: Content-Disposition is %q, want %q", format, e.name, want)
		}
		if format == "json" {
			var alerts []federation.Alert
			if err := json.Unmarshal([]byte(e.body), &alerts); err != nil || len(alerts) != 6 {
				t.Errorf("the array has %d alerts: %v", len(alerts), err)
			}
		}
	}
}

func TestEmptyExportIsValid(t *testing.T) {
	s := newSite(t, "127.0.0.1:8000")
	exportsParts(t, s, 0, nil)
	for format, want := range map[string]string{"json": "[]\n", "ndjson": ""} {
		if e := export(t, s, "format="+format); e.err != nil || e.body != want {
			t.Errorf("%s: got %+v, want %q", format, e, want)
		}
	}
}

func TestFailedExportHasStatusOrNoEnd(t *testing.T) {
	s := newSite(t, "127.0.0.1:8000")
	exportsParts(t, s, 1, fault.New(fault.Unavailable, "the database is restarting"))
	if e := export(t, s, "format=json"); !errors.Is(e.err, io.ErrUnexpectedEOF) {
		t.Errorf("after a failure in the second part, the client got %+v", e)
	}
	broken := newSite(t, "127.0.0.1:8000")
	exportsParts(t, broken, 0, fault.New(fault.Unavailable, "the database is restarting"))
	if e := export(t, broken, "format=json"); e.status != http.StatusServiceUnavailable {
		t.Errorf("after a failure in the first part, the client got %+v", e)
	}
	for _, query := range []string{"format=xml", "status=done", "origin=the_moon!", "limit=5"} {
		name, _, _ := strings.Cut(query, "=")
		if e := export(t, s, query); e.status != http.StatusUnprocessableEntity || !strings.Contains(e.body, `"field":"`+name+`"`) {
			t.Errorf("%s: %+v", query, e)
		}
	}
}

// answersReports registers fakes for the export and the reports of [newWholeSite].
func answersReports(t *testing.T, s *site) {
	t.Helper()
	exportsParts(t, s, 1, nil)
	answers(t, s, ask.ShiftReport, func(p ask.ReportPeriod) (federation.ShiftReport, error) {
		r := federation.ShiftReport{ReportPeriod: p, SiteID: identity.ID}
		for _, severity := range federation.Severities() {
			r.BySeverity = append(r.BySeverity, federation.ReportCount{Name: string(severity)})
		}
		r.Open, r.Muted = r.BySeverity, r.BySeverity
		return r, nil
	})
	answers(t, s, ask.ListSources, func(ask.SourcesQuery) (ask.SourceList, error) {
		return ask.SourceList{Items: []federation.SourceStatus{}}, nil
	})
	answers(t, s, ask.RejectedRecords, func(ask.RejectedQuery) (ask.RejectedRecordList, error) {
		return ask.RejectedRecordList{Items: []federation.RejectedRecord{}}, nil
	})
	answers(t, s, ask.NotificationTargets, func(ask.None) (ask.TargetList, error) {
		return ask.TargetList{Items: []federation.NotificationTarget{}}, nil
	})
}
