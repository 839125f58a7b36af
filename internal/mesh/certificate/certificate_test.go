package certificate_test

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/internal/mesh/certificate"
)

func TestCertificateExpiryIsReportedWithEarlyWarning(t *testing.T) {
	now := time.Date(2026, 11, 30, 12, 0, 0, 0, time.UTC)
	a, err := authority.Create(t.TempDir(), "site-a", nil, now)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := a.Close(); err != nil {
			t.Error(err)
		}
	})
	pair, err := a.Enrol("site-b", nil, now, 100*24*time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "site.crt")
	if err := os.WriteFile(path, slices.Concat(pair.Key, pair.Cert), 0o600); err != nil { // the key in the file is ignored
		t.Fatal(err)
	}
	files := certificate.Split(path + ", ," + path)
	want := map[string]float64{path: float64(now.AddDate(0, 0, 100).Unix())}
	if got := gauges(t, files); !maps.Equal(got, want) {
		t.Errorf("the metrics are %v, want %v", got, want)
	}
	for day, want := range map[int]string{
		0: "", 69: "", 71: "expires in 29 days, at 2027-03-10T12:00:00Z", 100: "expired at 2027-03-10T12:00:00Z",
	} {
		got := strings.Join(files[:1].Warnings(now.AddDate(0, 0, day)), "; ")
		if want == "" && got != "" || !strings.HasSuffix(got, want) {
			t.Errorf("after %d days the warnings are %q, want %q", day, got, want)
		}
	}
}

func TestWarningsReportUnreadableFile(t *testing.T) {
	empty := filepath.Join(t.TempDir(), "empty.crt")
	if err := os.WriteFile(empty, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	files := certificate.Files{filepath.Join(t.TempDir(), "none.crt"), empty}
	got := files.Warnings(time.Now())
	if len(got) != 2 || !strings.Contains(got[0], "no such file") || !strings.Contains(got[1], "no certificate in PEM") {
		t.Errorf("the warnings are %q", got)
	}
	if got := gauges(t, files); len(got) != 2 || got[empty] != 0 {
		t.Errorf("the metrics are %v, want 0 for both files", got)
	}
}

// gauges returns the collected expiry times by file.
func gauges(t *testing.T, files certificate.Files) map[string]float64 {
	t.Helper()
	reg := prometheus.NewRegistry()
	reg.MustRegister(files)
	families, err := reg.Gather()
	if err != nil || len(families) != 1 || families[0].GetName() != "aurora_certificate_expiry_timestamp_seconds" {
		t.Fatalf("%v: %v", families, err)
	}
	values := map[string]float64{}
	for _, m := range families[0].GetMetric() {
		values[m.GetLabel()[0].GetValue()] = m.GetGauge().GetValue()
	}
	return values
}
