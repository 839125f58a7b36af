package sensor

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// summarise returns the fields of an alert that matter to an analyst, one per line.
func summarise(n *federation.NewAlert) string {
	var b strings.Builder
	line := func(name, value string) {
		if value != "" {
			b.WriteString(name + ": " + value + "\n")
		}
	}
	line("title", n.Title)
	line("severity", string(n.Severity))
	line("source", n.Source)
	if n.ObservedAt != nil {
		line("time", n.ObservedAt.Format(time.RFC3339Nano))
	}
	line("id", n.ExternalID)
	if n.Incident {
		line("incident", "true")
	}
	if n.ChangedAt != nil {
		line("changed", n.ChangedAt.Format(time.RFC3339Nano))
	}
	line("tlp", string(n.TLP))
	if n.Closed {
		line("closed", "true")
	}
	line("assets", strings.Join(n.AffectedAssets, ", "))
	for _, i := range n.IOCs.Items {
		line(string(i.Type), i.Value)
	}
	line("techniques", strings.Join(n.MitreTechniques, ", "))
	line("description", strings.ReplaceAll(n.Description, "\n", " / "))
	return b.String()
}

// Each file in testdata/formats has one or more records. The file with the ending .want has the expected alerts.
func TestSampleOfEachFormatHasExpectedAlerts(t *testing.T) {
	files, err := filepath.Glob("testdata/formats/*")
	if err != nil {
		t.Fatal(err)
	}
	samples := map[string]bool{}
	for _, name := range files {
		if strings.HasSuffix(name, ".want") {
			continue
		}
		format, _, _ := strings.Cut(filepath.Base(name), ".")
		samples[format] = true
		t.Run(filepath.Base(name), func(t *testing.T) {
			file, err := os.Open(name)
			if err != nil {
				t.Fatal(err)
			}
			defer file.Close()
			var got strings.Builder
			for r, err := range Read(file, Options{}) {
				switch {
				case err != nil || r.Refused != nil:
					t.Fatalf("line %d: %v, %v", r.Line, err, r.Refused)
				case r.Skipped != "":
					fmt.Fprintf(&got, "skipped: %s\n\n", r.Skipped)
				default:
					fmt.Fprintln(&got, summarise(r.Alert))
				}
			}
			if *update {
				if err := os.WriteFile(name+".want", []byte(got.String()), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			want, err := os.ReadFile(name + ".want")
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(string(want), got.String()); diff != "" {
				t.Error(diff)
			}
		})
	}
	for _, m := range builtIn() {
		if !samples[m.Format] {
			t.Errorf("testdata/formats has no sample of %s", m.Format)
		}
	}
}
