// Package siemformat writes alerts in formats that SIEM systems read: OCSF and CEF. Each alert is one line.
package siemformat

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// finding is an alert as a Detection Finding of OCSF 1.3.
type finding struct {
	ActivityID  int          `json:"activity_id"`
	CategoryUID int          `json:"category_uid"`
	ClassUID    int          `json:"class_uid"`
	TypeUID     int          `json:"type_uid"`
	Time        int64        `json:"time"` // in milliseconds since 1970, like all times
	Start       int64        `json:"start_time"`
	End         int64        `json:"end_time"`
	Count       int          `json:"count"`
	SeverityID  int          `json:"severity_id"`
	Severity    string       `json:"severity"`
	StatusID    int          `json:"status_id"`
	Message     string       `json:"message"`
	Metadata    metadata     `json:"metadata"`
	Info        info         `json:"finding_info"`
	Resources   []resource   `json:"resources,omitempty"`
	Observables []observable `json:"observables,omitempty"`
	Enrichments []enrichment `json:"enrichments,omitempty"`
	Unmapped    Values       `json:"unmapped"`
}

type metadata struct {
	Version  string   `json:"version"`
	Provider string   `json:"log_provider"`
	Product  product  `json:"product"`
	Labels   []string `json:"labels"`
	Site     string   `json:"tenant_uid,omitempty"`
}

type product struct {
	Vendor string `json:"vendor_name"`
	Name   string `json:"name"`
}

type info struct {
	UID       string   `json:"uid"`
	Title     string   `json:"title"`
	Desc      string   `json:"desc,omitempty"`
	Created   int64    `json:"created_time"`
	Modified  int64    `json:"modified_time"`
	FirstSeen int64    `json:"first_seen_time,omitempty"`
	LastSeen  int64    `json:"last_seen_time,omitempty"`
	Attacks   []attack `json:"attacks,omitempty"`
}

type attack struct {
	Technique    technique `json:"technique"`
	SubTechnique technique `json:"sub_technique,omitzero"`
}

type technique struct {
	UID string `json:"uid"`
}

type resource struct {
	Name string `json:"name"`
}

type observable struct {
	Name   string `json:"name"` // the path of the field with the value
	TypeID int    `json:"type_id"`
	Type   string `json:"type"`
	Value  string `json:"value"`
}

// enrichment is a field or a verdict of an own function.
type enrichment struct {
	Type     string `json:"type"` // field or verdict
	Name     string `json:"name"`
	Value    string `json:"value"`
	Provider string `json:"provider,omitempty"`
	Data     any    `json:"data"`
}

func enrichmentsOf(a federation.Alert) (all []enrichment) {
	for _, name := range slices.Sorted(maps.Keys(a.Fields)) {
		value := a.Fields[name]
		all = append(all, enrichment{"field", name, value, "", map[string]string{name: value}})
	}
	for _, v := range a.Verdicts {
		all = append(all, enrichment{"verdict", "observables.value", v.Value, v.Function, v})
	}
	return all
}

const createFinding, findings, detectionFinding = 1, 2, 2004 // activity, category and class

// ocsfSeverities are the values of severity_id with their captions.
var ocsfSeverities = map[federation.Severity]struct {
	id      int
	caption string
}{
	federation.Critical: {5, "Critical"}, federation.High: {4, "High"}, federation.Medium: {3, "Medium"},
	federation.Low: {2, "Low"}, federation.Info: {1, "Informational"},
}

// ocsfStatus returns the status_id of an alert: new, in progress, suppressed or resolved.
func ocsfStatus(s federation.AlertStatus) int {
	switch s {
	case federation.New:
		return 1
	case federation.FalsePositive:
		return 3
	case federation.Resolved:
		return 4
	case federation.Triaged, federation.Investigating, federation.Escalated:
	}
	return 2
}

// otherObservable is the type_id of the values for which OCSF 1.3 has no type.
const otherObservable = 99

// observableTypes are the values of type_id with their captions, by type of IOC.
var observableTypes = map[federation.IOCType]struct {
	id      int
	caption string
}{
	federation.Domain: {1, "Hostname"}, federation.IP: {2, "IP Address"}, federation.Email: {5, "Email Address"},
	federation.URL: {6, "URL String"}, federation.MD5: {8, "Hash"}, federation.SHA1: {8, "Hash"},
	federation.SHA256: {8, "Hash"}, federation.UserAgent: {16, "HTTP User-Agent"}, federation.CVE: {18, "CVE Object: uid"},
	federation.FilePath: {otherObservable, "File Path"}, federation.Mutex: {otherObservable, "Mutex"},
	federation.RegistryKey: {otherObservable, "Registry Key Path"}, // 28 is an object of the extension for Windows
}

// WriteOCSF writes an alert that is stored at the given site as a Detection Finding of the Open Cybersecurity Schema
// Framework. If site is empty, it names a site only for an alert from a peer.
func WriteOCSF(w io.Writer, a federation.Alert, site federation.SiteID) error {
	first, last := Period(a)
	severity := ocsfSeverities[a.Severity]
	f := finding{
		ActivityID: createFinding, CategoryUID: findings, ClassUID: detectionFinding,
		TypeUID: detectionFinding*100 + createFinding, Time: a.CreatedAt.UnixMilli(), SeverityID: severity.id,
		Severity: severity.caption, StatusID: ocsfStatus(a.Status), Message: a.Title, Metadata: metadata{
			Version: "1.3.0", Provider: Vendor, Product: product{Vendor, a.Sensor()},
			Labels: []string{a.TLP.Mark()}, Site: siteOf(a, site),
		},
		Start: first.UnixMilli(), End: last.UnixMilli(), Count: max(a.Occurrences, 1), Unmapped: ValuesOf(a),
		Enrichments: enrichmentsOf(a),
		Info: info{
			UID: a.ID, Title: a.Title, Desc: a.Description, Created: a.CreatedAt.UnixMilli(), Modified: a.UpdatedAt.UnixMilli(),
		},
	}
	if a.FirstSeenAt != nil && a.LastSeenAt != nil {
		f.Info.FirstSeen, f.Info.LastSeen = a.FirstSeenAt.UnixMilli(), a.LastSeenAt.UnixMilli()
	}
	for _, t := range a.MitreTechniques {
		parent, _, isSub := strings.Cut(t, ".")
		one := attack{Technique: technique{parent}}
		if isSub {
			one.SubTechnique.UID = t
		}
		f.Info.Attacks = append(f.Info.Attacks, one)
	}
	for _, asset := range a.AffectedAssets {
		f.Resources = append(f.Resources, resource{asset})
	}
	for n, i := range a.IOCs {
		t := observableTypes[i.Type]
		name := fmt.Sprintf("unmapped.iocs[%d].value", n)
		f.Observables = append(f.Observables, observable{name, t.id, t.caption, i.Value})
	}
	data, err := json.Marshal(f)
	if err != nil {
		return fmt.Errorf("encoding the alert %s: %w", a.ID, err)
	}
	_, err = w.Write(append(data, '\n'))
	return err
}
