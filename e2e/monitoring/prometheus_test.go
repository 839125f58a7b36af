//go:build linux

package monitoring_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/auroramesh/auroramesh/infra/prometheus"
	"github.com/auroramesh/auroramesh/internal/testkit/promtest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
)

// speedup is the factor by which the test shortens the durations in the alert rules.
const speedup = 60

// ruleFile has the same structure as rules.yaml.
type ruleFile struct {
	Groups []struct {
		Name  string `yaml:"name" json:"name"`
		Rules []rule `yaml:"rules" json:"rules"`
	} `yaml:"groups" json:"groups"`
}

type rule struct {
	Record string            `yaml:"record" json:"record,omitempty"`
	Alert  string            `yaml:"alert" json:"alert,omitempty"`
	Expr   string            `yaml:"expr" json:"expr"`
	For    string            `yaml:"for" json:"for,omitempty"`
	Labels map[string]string `yaml:"labels" json:"labels,omitempty"`
}

var (
	window    = regexp.MustCompile(`\[(\d+[mh])\]`)
	threshold = regexp.MustCompile(`(?m)([<>] [\d *]+)$`)
)

// fasterRules returns the deployed rules with all durations divided by speedup: the time for which a condition must
// hold, the windows of functions such as rate, and the thresholds for metrics in seconds.
func fasterRules(t *testing.T) ruleFile {
	t.Helper()
	divide := func(duration string) string {
		d, err := time.ParseDuration(duration)
		if err != nil {
			t.Fatal(err)
		}
		return fmt.Sprintf("%ds", int(d.Seconds())/speedup)
	}
	var f ruleFile
	if err := yaml.Load([]byte(prometheus.Rules), &f); err != nil {
		t.Fatal(err)
	}
	for _, g := range f.Groups {
		for i := range g.Rules {
			r := &g.Rules[i]
			if r.For != "" {
				r.For = divide(r.For)
			}
			r.Expr = window.ReplaceAllStringFunc(r.Expr, func(w string) string { return "[" + divide(strings.Trim(w, "[]")) + "]" })
			if strings.Contains(r.Expr, "_seconds") {
				r.Expr = threshold.ReplaceAllString(r.Expr, fmt.Sprintf("$1 / %d", speedup))
			}
		}
	}
	return f
}

// target is a process that Prometheus scrapes, in the form of sites.json.
type target struct {
	Targets []string          `json:"targets"`
	Labels  map[string]string `json:"labels"`
}

// watcher is a running Prometheus.
type watcher struct{ base string }

// watch runs Prometheus with the deployed configuration until the test ends. It evaluates the rules every second, and
// scrapes every two seconds, because a scrape takes a second while a database or JetStream does not answer.
func watch(t *testing.T, targets []target) watcher {
	t.Helper()
	binary, dir, addr := promtest.Binary(t, "prometheus"), t.TempDir(), sitetest.FreeAddress(t)
	write := func(name string, data []byte, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, name), data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	rules, err := json.Marshal(fasterRules(t)) // JSON is valid YAML
	write("rules.yaml", rules, err)
	functions, err := json.Marshal(targets)
	write("sites.json", functions, err)
	write("prometheus.yml", []byte(strings.NewReplacer("scrape_interval: 15s", "scrape_interval: 2s",
		"evaluation_interval: 15s", "evaluation_interval: 1s").Replace(prometheus.Config)), nil)

	var output bytes.Buffer
	cmd := exec.Command(binary, "--config.file="+filepath.Join(dir, "prometheus.yml"),
		"--storage.tsdb.path="+filepath.Join(dir, "data"), "--web.listen-address="+addr)
	cmd.Stdout, cmd.Stderr = &output, &output
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := cmd.Process.Kill(); err != nil {
			t.Error(err)
		}
		_ = cmd.Wait() // it was killed
		if t.Failed() {
			t.Logf("the output of Prometheus: %s", output.String())
		}
	})
	return watcher{"http://" + addr}
}

// query returns the labels and values of the result of a query, or nil if Prometheus is not ready.
func (w watcher) query(t *testing.T, expr string) []sample {
	t.Helper()
	res, err := http.Get(w.base + "/api/v1/query?query=" + url.QueryEscape(expr))
	if err != nil {
		return nil
	}
	defer res.Body.Close()
	if res.StatusCode == http.StatusServiceUnavailable {
		return nil
	}
	var answer struct {
		Data  struct{ Result []sample }
		Error string
	}
	if err := json.NewDecoder(res.Body).Decode(&answer); err != nil || answer.Error != "" {
		t.Errorf("the query %s fails: %v %s", expr, err, answer.Error)
	}
	return answer.Data.Result
}

// sample is an element of an instant vector.
type sample struct {
	Metric map[string]string
	Value  [2]any
}

// holds reports whether a query has a result.
func (w watcher) holds(t *testing.T, expr string) bool {
	t.Helper()
	return len(w.query(t, expr)) > 0
}

// alert is an alert at a site.
type alert struct{ name, site string }

// firing returns the alerts that fire at present, and whether Prometheus has responded.
func (w watcher) firing(t *testing.T) (all map[alert]bool, ok bool) {
	t.Helper()
	all = map[alert]bool{}
	for _, s := range w.query(t, `ALERTS{alertstate="firing"} or vector(1)`) { // the vector makes an empty result visible
		ok = true
		all[alert{s.Metric["alertname"], s.Metric["site"]}] = true
	}
	return all, ok
}
