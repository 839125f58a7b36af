//go:build linux

package monitoring_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/app/demo"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

type dashboard struct {
	Panels     []struct{ Targets []struct{ Expr string } }
	Templating struct {
		List []struct {
			Name, Type, AllValue string
			IncludeAll           bool
			Query                json.RawMessage
		}
	}
}

var labelValues = regexp.MustCompile(`^label_values\((.*), (\w+)\)$`)

// queries returns the queries of a dashboard with the variables that Grafana starts with: all values if the variable
// offers that, and otherwise the first one.
func (p *pair) queries(t *testing.T, path string) (all []string) {
	t.Helper()
	var d dashboard
	data, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(data, &d)
	}
	if err != nil {
		t.Fatal(err)
	}
	var defaults []string
	for _, v := range d.Templating.List {
		if v.Type != "query" {
			continue
		}
		var q struct{ Query string }
		if err := json.Unmarshal(v.Query, &q); err != nil {
			t.Fatal(err)
		}
		call := labelValues.FindStringSubmatch(strings.NewReplacer(defaults...).Replace(q.Query))
		var values []string
		natstest.Eventually(t, "the variable "+v.Name+" has a value", func() bool {
			for _, s := range p.query(t, call[1]) {
				values = append(values, s.Metric[call[2]])
			}
			return len(values) > 0
		})
		if v.IncludeAll {
			values = []string{v.AllValue}
		}
		defaults = append(defaults, "$"+v.Name, slices.Min(values))
	}
	for _, panel := range d.Panels {
		for _, target := range panel.Targets {
			all = append(all, strings.NewReplacer(defaults...).Replace(target.Expr))
		}
	}
	return all
}

func TestEachQueryOfDashboardsHasDataWithDefaultVariables(t *testing.T) {
	alone(t)
	p := start(t, demo.Options{Configure: func(_ int, s *settings.Settings) {
		s.HeartbeatSeconds, s.ReconcileSeconds = 1, 5
	}}, nil)
	p.raise(t, 0, 1, "shared", federation.High)
	paths, err := filepath.Glob("../../infra/grafana/*.json")
	if err != nil || len(paths) == 0 {
		t.Fatalf("the dashboards are %v, %v", paths, err)
	}
	var empty []string
	for _, path := range paths {
		empty = append(empty, p.queries(t, path)...)
	}
	t.Logf("%d queries", len(empty))
	defer func() { t.Logf("without data:\n%s", strings.Join(empty, "\n")) }()
	natstest.Eventually(t, "each query has data", func() bool {
		empty = slices.DeleteFunc(empty, func(expr string) bool { return p.holds(t, expr) })
		return len(empty) == 0
	})
}
