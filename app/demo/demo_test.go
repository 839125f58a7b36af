package demo_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/auroramesh/auroramesh/app/demo"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/testkit/testlog"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// All settings in the environment are invalid, so the error of the demo names those that it reads from there.
func TestDemoReadsOnlyFederationIngestAndTracingSettings(t *testing.T) {
	own := []string{"FEDERATION_SITE_ID", "FEDERATION_SITE_NAME", "FEDERATION_SITE_TIER", "FEDERATION_IDENTITY_DIR"}
	const notUTF8 = "\xff"
	want := []string{"INGEST_HOME"}
	for _, v := range settings.Variables() {
		t.Setenv(v.Name, notUTF8)
		if (strings.HasPrefix(v.Name, "FEDERATION_") || strings.HasPrefix(v.Name, "OTEL_")) && !slices.Contains(own, v.Name) {
			want = append(want, v.Name)
		}
	}
	_, err := demo.Start(t.Context(), demo.Options{Sites: 1, DataDir: t.TempDir(), Version: "0.0.1",
		Log: testlog.Logger(t, "sites")})
	var invalid *fault.Error
	if !errors.As(err, &invalid) {
		t.Fatalf("the demo started with invalid settings: %v", err)
	}
	var got []string
	for _, f := range invalid.Fields {
		got = append(got, f.Name)
	}
	slices.Sort(want)
	slices.Sort(got)
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("settings that reached the site (-want +got):\n%s", diff)
	}
}
