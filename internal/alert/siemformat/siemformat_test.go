package siemformat_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/auroramesh/auroramesh/internal/alert/siemformat"
	"github.com/auroramesh/auroramesh/internal/source/sensor"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// The formats are read again by the part of the project that reads the records of other products.
func TestWrittenAlertsCanBeReadAgain(t *testing.T) {
	iocs := []federation.IOC{
		{Type: federation.Domain, Value: "c2.evil.example"}, {Type: federation.MD5, Value: "44d88612fea8a8f36de82e1278abb02f"},
		{Type: federation.IP, Value: "203.0.113.7"}, {Type: federation.URL, Value: "https://evil.example/a?b=c|d"},
	}
	alert := federation.NewAlert{
		Title: `Beacon | "x" = \y`, Severity: federation.High, Source: "edr", Description: "line 1\nline = 2", AffectedAssets: []string{"ws-017"},
		MitreTechniques: []string{"T1071.001"},
	}.Alert("01a21164-02be-7d82-8d9a-fd3e25ede450", time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC))
	alert.IOCs = iocs
	alert.Fields = map[string]string{"team": "finance\nsrc=10.0.0.1"}
	alert.Verdicts = []federation.Verdict{{Value: "203.0.113.8", Level: federation.VerdictMalicious, Function: "reputation"}}
	for name, write := range map[string]writeFunc{"ocsf": siemformat.WriteOCSF, "cef": siemformat.WriteCEF} {
		var out bytes.Buffer
		if err := write(&out, alert, ""); err != nil {
			t.Fatal(err)
		}
		line := out.String()
		if bytes.Count(out.Bytes(), []byte("\n")) != 1 {
			t.Errorf("%s: %q is not one line", name, line)
		}
		if !strings.Contains(line, `"team":"finance`) || !strings.Contains(line, `"level":"malicious"`) {
			t.Errorf("%s: %s lacks the results of own functions", name, line)
		}
		for r, err := range sensor.Read(&out, sensor.Options{}) {
			if err != nil || r.Alert == nil {
				t.Fatalf("%s: %s was read as %+v, %v", name, line, r, err)
			}
			got, want := []string{r.Alert.Title, string(r.Alert.Severity), r.Alert.Source}, []string{alert.Title, "high", "edr"}
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("%s: %s\n%s", name, line, diff)
			}
			if !slices.Contains(r.Alert.AffectedAssets, "ws-017") {
				t.Errorf("%s: the assets are %v", name, r.Alert.AffectedAssets)
			}
			if name == "ocsf" {
				if diff := cmp.Diff(iocs, r.Alert.IOCs.Items); diff != "" {
					t.Errorf("the IOCs of %s:\n%s", line, diff)
				}
			}
		}
	}
}
