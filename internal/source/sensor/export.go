package sensor

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/internal/alert/siemformat"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// The names of the mappings that read the exports of a site.
const (
	cefFormat    Format = "cef"
	exportFormat Format = "auroramesh"
)

// exportedValues returns the exact values in a record that a site has exported. ok is false for all other records,
// including the exports of version 0.2.0 in CEF and OCSF, and rows of CSV.
func (r *record) exportedValues(f Format) (v siemformat.Values, ok bool) {
	var data []byte
	switch {
	case f == exportFormat:
		data = r.data
	case f == cefFormat && r.root.text("deviceVendor") == siemformat.Vendor:
		data = []byte(r.root.text(siemformat.CEFKey))
	case f == OCSF && r.has("unmapped"):
		if metadata, ok := r.root.member("metadata"); ok && metadata.text("log_provider") == siemformat.Vendor {
			data = r.fields["unmapped"]
		}
	}
	if len(data) == 0 || r.checkDecodable() != nil || f == cefFormat && !isSmallObject(data) {
		return v, false
	}
	return v, json.Unmarshal(data, &v) == nil && v.Severity.Valid() && !v.LastSeenAt.IsZero()
}

// isSmallObject reports whether a text is a JSON object that is within the limits of a record in a Go format.
func isSmallObject(data []byte) bool {
	if checkObject(data) != nil {
		return false
	}
	r, err := newRecord(data)
	return err == nil && r.checkDecodable() == nil
}

// text returns the value of a member of an object, or an empty string.
func (n node) text(name string) string {
	if field, ok := n.member(name); ok {
		return field.scalar()
	}
	return ""
}

// mapRecord fills the draft with a record of the given format. If the record is not an alert, it returns its kind.
func (d *draft) mapRecord(r *record, f format) (skipped string) {
	v, isExport := r.exportedValues(f.name)
	switch {
	case f.name == "fastlog" && slices.Contains(builtIn(), f.mapping):
		skipped = f.apply(r, d)
		d.rateFastLog(r.root)
		return skipped
	case !isExport:
		return f.apply(r, d)
	case f.name == cefFormat: // the conditions of the mapping would skip an alert whose title begins with "Traffic"
		applyAll(f.mapping.rows, &r.root, d)
		d.Title = r.root.text("name") // even if it is a number
		d.setExternalID(r.root.text("externalId"))
		status := federation.AlertStatus(r.root.text("outcome"))
		d.Closed = status == federation.Resolved || status == federation.FalsePositive
	default:
		skipped = f.apply(r, d)
	}
	d.isExport, d.Severity, d.ObservedAt = true, v.Severity, &v.LastSeenAt
	d.Source = strings.TrimPrefix(d.Source, federation.FederatedSource)
	d.IOCs.Items, d.AffectedAssets, d.MitreTechniques = nil, nil, nil
	for _, i := range v.IOCs {
		d.ioc(i.Type, i.Value)
	}
	for _, a := range v.Assets {
		d.asset(a)
	}
	for _, t := range v.Techniques {
		d.technique(t)
	}
	if d.trace != nil {
		d.trace("the values that a site has exported")
	}
	return skipped
}
