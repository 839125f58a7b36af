package siemformat

import (
	"cmp"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// cefSeverities are the severities of CEF, from 0 to 10.
var cefSeverities = map[federation.Severity]string{
	federation.Critical: "10", federation.High: "8", federation.Medium: "5", federation.Low: "3", federation.Info: "1",
}

var (
	cefHeader = strings.NewReplacer(`\`, `\\`, `|`, `\|`, "\n", " ", "\r", " ").Replace
	cefValue  = strings.NewReplacer(`\`, `\\`, `=`, `\=`, "\n", `\n`, "\r", `\r`).Replace
)

// WriteCEF writes an alert that is stored at the given site in the Common Event Format. If site is empty, it names a
// site only for an alert from a peer.
func WriteCEF(w io.Writer, a federation.Alert, site federation.SiteID) error {
	values, err := federation.Marshal(ValuesOf(a))
	if err != nil {
		return fmt.Errorf("encoding the alert %s: %w", a.ID, err)
	}
	first, last := Period(a)
	var b strings.Builder
	signature := cmp.Or(a.ExternalID, "alert") // CEF requires one
	if len(a.MitreTechniques) > 0 {
		signature = a.MitreTechniques[0]
	}
	header := []string{"CEF:0", Vendor, a.Sensor(), "1", signature, a.Title, cefSeverities[a.Severity]}
	for _, field := range header {
		b.WriteString(cefHeader(field) + "|")
	}
	extension := [][2]string{
		{"rt", strconv.FormatInt(a.CreatedAt.UnixMilli(), 10)}, {"externalId", a.ID},
		{"start", strconv.FormatInt(first.UnixMilli(), 10)}, {"end", strconv.FormatInt(last.UnixMilli(), 10)},
		{"cnt", strconv.Itoa(max(a.Occurrences, 1))},
		{"outcome", string(a.Status)}, {"msg", a.Description},
	}
	if len(a.AffectedAssets) > 0 {
		extension = append(extension, [2]string{"dhost", a.AffectedAssets[0]})
	}
	for i, custom := range []struct{ label, value string }{
		{"iocs", joinIOCs(a.IOCs)}, {"assets", strings.Join(a.AffectedAssets, ",")},
		{"techniques", strings.Join(a.MitreTechniques, ",")},
		{"tlp", string(a.TLP.OrDefault())}, {"site", siteOf(a, site)},
	} {
		if custom.value != "" {
			name := fmt.Sprintf("cs%d", i+1)
			extension = append(extension, [2]string{name + "Label", custom.label}, [2]string{name, custom.value})
		}
	}
	results, err := cefResults(a)
	if err != nil {
		return fmt.Errorf("encoding the alert %s: %w", a.ID, err)
	}
	extension = append(extension, results...)
	extension = append(extension, [2]string{CEFKey, string(values)})
	separator := ""
	for _, field := range extension {
		if field[1] != "" {
			b.WriteString(separator + field[0] + "=" + cefValue(field[1]))
			separator = " "
		}
	}
	_, err = io.WriteString(w, b.String()+"\n")
	return err
}

// cefResults returns the extensions with the fields and the verdicts of own functions, as JSON.
func cefResults(a federation.Alert) (extension [][2]string, err error) {
	for _, r := range []struct {
		key, label string
		n          int
		value      any
	}{{"cs6", "fields", len(a.Fields), a.Fields}, {"flexString1", "verdicts", len(a.Verdicts), a.Verdicts}} {
		if r.n == 0 {
			continue
		}
		data, err := federation.Marshal(r.value)
		if err != nil {
			return nil, err
		}
		extension = append(extension, [2]string{r.key + "Label", r.label}, [2]string{r.key, string(data)})
	}
	return extension, nil
}

func joinIOCs(all []federation.IOC) string {
	values := make([]string, len(all))
	for i, ioc := range all {
		values[i] = ioc.Value
	}
	return strings.Join(values, ",")
}

// siteOf returns the site that raised an alert that is stored at the site own.
func siteOf(a federation.Alert, own federation.SiteID) string {
	if a.Origin == nil {
		return string(own)
	}
	return string(a.Origin.SiteID)
}
