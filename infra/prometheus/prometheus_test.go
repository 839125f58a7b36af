package prometheus_test

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/auroramesh/auroramesh/infra/prometheus"
	"github.com/auroramesh/auroramesh/internal/testkit/plaintest"
	"github.com/auroramesh/auroramesh/internal/testkit/promtest"
)

const root = "../.."

type rules struct {
	Groups []struct {
		Rules []struct {
			Alert       string            `yaml:"alert"`
			Expr        string            `yaml:"expr"`
			Labels      map[string]string `yaml:"labels"`
			Annotations map[string]string `yaml:"annotations"`
		} `yaml:"rules"`
	} `yaml:"groups"`
}

func TestRulesUseExistingMetricsAndDescribeAction(t *testing.T) {
	var all rules
	if err := yaml.Load([]byte(prometheus.Rules), &all); err != nil {
		t.Fatal(err)
	}
	tests, err := os.ReadFile("rules_test.yaml")
	if err != nil {
		t.Fatal(err)
	}
	known, n := promtest.Figures(t, root), 0
	for _, g := range all.Groups {
		for _, r := range g.Rules {
			n++
			if unknown := promtest.Unknown(r.Expr, known); len(unknown) > 0 {
				t.Errorf("%s uses the unknown metrics %v", r.Alert, unknown)
			}
			if r.Alert == "" { // a recording rule
				continue
			}
			if s := r.Labels["severity"]; s != "page" && s != "ticket" {
				t.Errorf("%s has the severity %q", r.Alert, s)
			}
			if !strings.HasSuffix(r.Annotations["summary"], ".") || r.Annotations["action"] == "" {
				t.Errorf("%s needs a summary that ends with a full stop, and an action: %v", r.Alert, r.Annotations)
			}
			if !strings.Contains(string(tests), "- name: "+r.Alert+" fires\n") {
				t.Errorf("rules_test.yaml has no test in which %s fires", r.Alert)
			}
		}
	}
	if n == 0 {
		t.Error("rules.yaml contains no rules")
	}
	for _, name := range regexp.MustCompile(`aurora_[a-z_]+`).FindAllString(string(tests), -1) {
		if !known[name] {
			t.Errorf("rules_test.yaml uses the unknown metric %s", name)
		}
	}
}

func TestPromtoolAcceptsConfigurationAndRules(t *testing.T) {
	promtest.Run(t, ".", "check", "config", "prometheus.yml")
	promtest.Run(t, ".", "check", "rules", "--lint-fatal", "rules.yaml")
}

func TestAlertRulesPassPromtoolTests(t *testing.T) {
	plaintest.Long(t)
	promtest.Run(t, ".", "test", "rules", "rules_test.yaml")
}
