package siemformat

import (
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// CEF and OCSF have no fields for the types of all IOCs, and their readers must guess whether an address is an IOC or
// an asset. So an exported alert also has a part from which a site restores the exact values.

// Vendor is the vendor in CEF, and the log provider in OCSF.
const Vendor = "auroramesh"

// CEFKey is the key of the CEF extension that contains [Values] as JSON. OCSF has them in the field unmapped.
const CEFKey = "AuroraMeshValues"

// Values has the JSON names of [federation.Alert], so it also decodes a line of an export in NDJSON.
type Values struct {
	Severity   federation.Severity `json:"severity"`
	IOCs       []federation.IOC    `json:"iocs,omitempty"`
	Assets     []string            `json:"affected_assets,omitempty"`
	Techniques []string            `json:"mitre_techniques,omitempty"`
	LastSeenAt time.Time           `json:"last_seen_at"`
}

// ValuesOf returns the values of an alert.
func ValuesOf(a federation.Alert) Values {
	_, last := Period(a)
	return Values{a.Severity, a.IOCs, a.AffectedAssets, a.MitreTechniques, last}
}

// Period returns the times of the first and the last event of an alert.
func Period(a federation.Alert) (first, last time.Time) {
	switch {
	case a.FirstSeenAt != nil && a.LastSeenAt != nil:
		return *a.FirstSeenAt, *a.LastSeenAt
	case a.ObservedAt != nil:
		return *a.ObservedAt, *a.ObservedAt
	}
	return a.CreatedAt, a.CreatedAt
}
