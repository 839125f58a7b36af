package deploy

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/auroramesh/auroramesh/infra/prometheus"
)

// Monitoring returns the generated files for Prometheus by path, relative to the root of the repository: the targets in
// the containers of compose.yaml, and the alert rules as a resource of the Prometheus Operator.
func Monitoring(functions []Function) (map[string]string, error) {
	type target struct {
		Targets []string          `json:"targets"`
		Labels  map[string]string `json:"labels"`
	}
	var lines []string
	for _, s := range sites {
		for _, f := range functions {
			if !s.Runs(f) {
				continue
			}
			line, err := json.Marshal(target{
				[]string{f.Name + s.Suffix + ":9100"}, map[string]string{"site": s.ID, "function": f.Name},
			})
			if err != nil {
				return nil, fmt.Errorf("generating the targets of compose.yaml: %w", err)
			}
			lines = append(lines, "  "+string(line))
		}
	}
	_, groups, found := strings.Cut(prometheus.Rules, "\ngroups:\n")
	if !found {
		return nil, fmt.Errorf("infra/prometheus/rules.yaml has no list \"groups\"")
	}
	return map[string]string{
		"infra/prometheus/compose.json": "[\n" + strings.Join(lines, ",\n") + "\n]\n",
		"infra/prometheus/kubernetes/rules.yaml": `# Generated from infra/prometheus/rules.yaml. Update: go test ./infra/deploy -update
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: auroramesh
spec:
  groups:
` + indent(groups),
	}, nil
}

// indent indents each line that is not empty by two spaces.
func indent(text string) string {
	var b strings.Builder
	for line := range strings.Lines(text) {
		if line != "\n" {
			b.WriteString("  ")
		}
		b.WriteString(line)
	}
	return b.String()
}
