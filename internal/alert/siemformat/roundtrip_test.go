package siemformat_test

import (
	"bytes"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/auroramesh/auroramesh/internal/alert/siemformat"
	"github.com/auroramesh/auroramesh/internal/source/sensor"
	"github.com/auroramesh/auroramesh/shared/federation"
)

type writeFunc func(io.Writer, federation.Alert, federation.SiteID) error

var seenAt = time.Date(2026, 1, 30, 8, 0, 0, 0, time.UTC)

// ambiguousAlert has values whose type or role a reader could not guess.
func ambiguousAlert() federation.Alert {
	a := federation.NewAlert{
		Title: "Traffic to a {known} server", Severity: federation.Info, TLP: federation.TLPGreen, Source: "edr",
		AffectedAssets: []string{"127.0.0.1", "198.51.100.4", "printer, floor 2"}, MitreTechniques: []string{"T1071.001"},
	}.Alert("01a21164-02be-7d82-8d9a-fd3e25ede450", seenAt.Add(24*time.Hour))
	a.FirstSeenAt, a.LastSeenAt = &seenAt, &seenAt
	a.IOCs = federation.CanonicalIOCs([]federation.IOC{
		{Type: federation.IP, Value: "10.0.0.5"}, {Type: federation.IP, Value: "8.8.8.8"},
		{Type: federation.IP, Value: "198.51.100.4"}, {Type: federation.Domain, Value: "c2.corp"},
		{Type: federation.URL, Value: "https://evil.example/a,b?c=d"}, {Type: federation.Mutex, Value: `Global\n x=1`},
		{Type: federation.UserAgent, Value: "Mozilla/5.0 (KHTML, like Gecko)"},
		{Type: federation.FilePath, Value: "setup.com"},
		{Type: federation.RegistryKey, Value: `HKLM\Software\Bad`},
	})
	return a
}

func written(t *testing.T, write writeFunc) string {
	t.Helper()
	var out bytes.Buffer
	if err := write(&out, ambiguousAlert(), "site-a"); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func writeJSON(w io.Writer, a federation.Alert, _ federation.SiteID) error {
	data, err := federation.Marshal(a)
	if err == nil {
		_, err = w.Write(data)
	}
	return err
}

func TestExportsAreReadWithExactValues(t *testing.T) {
	a := ambiguousAlert()
	want := []any{a.IOCs, a.AffectedAssets, a.MitreTechniques, &seenAt, a.TLP, a.Severity, a.ID}
	for _, write := range []writeFunc{siemformat.WriteCEF, siemformat.WriteOCSF, writeJSON} {
		line := written(t, write)
		n, skipped, err := sensor.Map([]byte(line), sensor.Options{})
		if n == nil {
			t.Fatalf("%s: %s, %v", line, skipped, err)
		}
		got := []any{n.IOCs.Items, n.AffectedAssets, n.MitreTechniques, n.ObservedAt, n.TLP, n.Severity, n.ExternalID}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", line, diff)
		}
	}
}

func TestExactValuesOfOtherSendersAreIgnored(t *testing.T) {
	for _, write := range []writeFunc{siemformat.WriteCEF, siemformat.WriteOCSF} {
		line := strings.NewReplacer("auroramesh", "other", "Traffic", "Beacon").Replace(written(t, write))
		n, _, err := sensor.Map([]byte(line), sensor.Options{})
		if err != nil || n.ObservedAt.Equal(seenAt) || cmp.Equal(n.IOCs.Items, ambiguousAlert().IOCs) {
			t.Errorf("%s was read as %+v, %v", line, n, err)
		}
	}
}

func TestRecordsHaveFieldsOfTheirStandards(t *testing.T) {
	for line, wants := range map[string][]string{
		written(t, siemformat.WriteCEF): {" start=1769760000000 end=1769760000000 ", "cs5Label=site cs5=site-a"},
		written(t, siemformat.WriteOCSF): {
			`"vendor_name":"auroramesh"`, `"tenant_uid":"site-a"`, `"type_id":99,"type":"File Path"`,
			`{"technique":{"uid":"T1071"},"sub_technique":{"uid":"T1071.001"}}`, `"name":"unmapped.iocs[0].value"`,
		},
	} {
		for _, want := range wants {
			if !strings.Contains(line, want) {
				t.Errorf("%s lacks %s", line, want)
			}
		}
	}
}
