package sensor

import (
	"cmp"
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// The OCSF classes whose records are alerts.
const (
	securityFinding  = 2001 // in OCSF 1.0
	detectionFinding = 2004
)

// finding is the part of an OCSF Detection Finding that is mapped.
type finding struct {
	Time       timestamp `json:"time"`
	TimeText   timestamp `json:"time_dt"`
	EndTime    timestamp `json:"end_time"`
	Severity   number    `json:"severity_id"`
	Level      text      `json:"severity"`
	Activity   number    `json:"activity_id"`
	Status     number    `json:"status_id"`
	StatusName text      `json:"status"`
	StatusCode text      `json:"status_code"`
	Compliance struct {
		Status     number `json:"status_id"`
		StatusName text   `json:"status"`
	} `json:"compliance"`
	Message text `json:"message"`
	Finding info `json:"finding_info"`
	// Security and State replace Finding and Status in a Security Finding.
	Security lenient[info] `json:"finding"`
	State    number        `json:"state_id"`
	Metadata struct {
		Labels  lenient[[]text] `json:"labels"`
		Product struct {
			Name   text `json:"name"`
			Vendor text `json:"vendor_name"`
		} `json:"product"`
	} `json:"metadata"`
	Attacks         lenient[[]attack]        `json:"attacks"`
	Observables     lenient[[]observable]    `json:"observables"`
	Resources       lenient[[]resource]      `json:"resources"`
	Device          resource                 `json:"device"`
	Evidences       lenient[[]evidence]      `json:"evidences"`
	Malware         lenient[[]malware]       `json:"malware"`
	Vulnerabilities lenient[[]vulnerability] `json:"vulnerabilities"`
}

type info struct {
	UID          text              `json:"uid"`
	Title        text              `json:"title"`
	Desc         text              `json:"desc"`
	LastSeen     timestamp         `json:"last_seen_time"`
	Modified     timestamp         `json:"modified_time"`
	ModifiedText timestamp         `json:"modified_time_dt"`
	Attacks      lenient[[]attack] `json:"attacks"`
}

type attack struct {
	Technique    uid `json:"technique"`
	SubTechnique uid `json:"sub_technique"`
}

type uid struct {
	UID text `json:"uid"`
}

type observable struct {
	TypeID number `json:"type_id"`
	Value  texts  `json:"value"`
}

type resource struct {
	Name     text `json:"name"`
	Hostname text `json:"hostname"`
	UID      text `json:"uid"`
	IP       text `json:"ip"`
	Type     text `json:"type"`
}

// evidence is an artefact of the activity that caused the finding.
type evidence struct {
	Source      ocsfEndpoint `json:"src_endpoint"`
	Destination ocsfEndpoint `json:"dst_endpoint"`
	URL         ocsfURL      `json:"url"`
	File        ocsfFile     `json:"file"`
	Process     struct {
		File ocsfFile `json:"file"`
	} `json:"process"`
	User  lenient[resource] `json:"user"`
	Actor lenient[struct {
		User resource `json:"user"`
	}] `json:"actor"`
	Query struct {
		Hostname text `json:"hostname"`
	} `json:"query"`
	Request struct {
		URL       ocsfURL `json:"url"`
		Method    text    `json:"http_method"`
		UserAgent text    `json:"user_agent"`
	} `json:"http_request"`
}

type ocsfEndpoint struct {
	Port     text `json:"port"`
	IP       text `json:"ip"`
	Hostname text `json:"hostname"`
	Domain   text `json:"domain"`
}

type ocsfURL struct {
	Text text `json:"url_string"`
}

type ocsfFile struct {
	Name   text `json:"name"`
	Path   text `json:"path"`
	Hashes lenient[[]struct {
		Value text `json:"value"`
	}] `json:"hashes"`
}

type malware struct {
	CVEs  lenient[[]uid]      `json:"cves"`
	Files lenient[[]ocsfFile] `json:"files"`
}

type vulnerability struct {
	CVE uid `json:"cve"`
}

// ocsfSeverities contains the values of severity_id, most severe first. Unknown and other severities are medium, so
// that a person looks at the alert.
var ocsfSeverities = []struct {
	id       int64
	caption  string
	severity federation.Severity
}{
	{6, "Fatal", federation.Critical}, {5, "Critical", federation.Critical}, {4, "High", federation.High},
	{3, "Medium", federation.Medium}, {2, "Low", federation.Low}, {1, "Informational", federation.Info},
	{0, "Unknown", federation.Medium}, {99, "Other", federation.Medium},
}

// closedStatuses contains the values of status_id that need no action.
var closedStatuses = []struct {
	id      int64
	caption string
}{{3, "Suppressed"}, {4, "Resolved"}, {5, "Archived"}, {6, "Deleted"}}

// observableTypes contains the observables that are mapped. The length of a hash determines its algorithm.
var observableTypes = []struct {
	id      int64
	caption string
	to      string
	add     func(*draft, string)
}{
	{1, "Hostname", "iocs (domain) or affected_assets", func(d *draft, v string) { d.host(v, false) }},
	{2, "IP Address", "iocs (ip) or affected_assets", func(d *draft, v string) { d.address(v) }},
	{4, "User Name", "affected_assets", func(d *draft, v string) { d.account(v) }},
	{5, "Email Address", "iocs (email)", func(d *draft, v string) { d.ioc(federation.Email, v) }},
	{6, "URL String", "iocs (url)", func(d *draft, v string) { d.ioc(federation.URL, v) }},
	{8, "Hash", "iocs (hash_…)", func(d *draft, v string) { d.ioc(anyHash, v) }},
	{16, "HTTP User-Agent", "iocs (user_agent)", func(d *draft, v string) { d.ioc(federation.UserAgent, v) }},
	{18, "CVE", "iocs (cve)", func(d *draft, v string) { d.ioc(federation.CVE, v) }},
	{28, "Registry Key", "iocs (registry_key)", func(d *draft, v string) { d.ioc(federation.RegistryKey, v) }},
	{45, "File Path", "iocs (file_path)", func(d *draft, v string) { d.ioc(federation.FilePath, v) }},
	{46, "Registry Key Path", "iocs (registry_key)", func(d *draft, v string) { d.ioc(federation.RegistryKey, v) }},
}

// anyHash is a name that [federation.ReadIOC] accepts for a hash of any algorithm.
const anyHash = "hash"

var ocsfMappings = []mapping[finding]{
	{"finding_info.title, or message", "title", "on one line, at most 300 characters", func(f *finding, d *draft) {
		if d.Title = string(f.Finding.Title); strings.TrimSpace(d.Title) == "" {
			d.Title = string(f.Message)
		}
	}},
	{"metadata.product.name", "source", "in lower case, or `ocsf`", func(f *finding, d *draft) {
		d.Source = strings.ToLower(oneLine(string(f.Metadata.Product.Name), federation.MaxSource))
		if d.Source == "" {
			d.Source = string(OCSF)
		}
	}},
	{"severity_id, or severity", "severity", "see the table below", func(f *finding, d *draft) {
		for _, s := range ocsfSeverities {
			if f.Severity.known && s.id == f.Severity.value ||
				f.Severity.text == "" && strings.EqualFold(string(f.Level), s.caption) {
				d.Severity = s.severity
				return
			}
		}
		d.unknownSeverity("severity_id", f.Severity.String())
	}},
	{"time, or time_dt; end_time; finding_info.last_seen_time", "observed_at", "the latest of them. A number can be in " +
		"seconds, milliseconds, microseconds or nanoseconds", (*finding).setTime},
	{"finding_info.uid", "external_id", incidentNote, func(f *finding, d *draft) {
		d.setExternalID(string(f.Finding.UID))
		d.Incident = true
	}},
	{"finding_info.modified_time, or modified_time_dt", "changed_at", "", func(f *finding, d *draft) {
		if at, ok := d.time(cmp.Or(f.Finding.Modified, f.Finding.ModifiedText), nil); ok {
			d.ChangedAt = &at
		}
	}},
	{"status_id, status, status_code, activity_id, compliance", "closed", "see below", func(f *finding, d *draft) {
		d.Closed = f.closed()
	}},
	{"metadata.labels", "tlp", "a label such as `TLP:GREEN`", func(f *finding, d *draft) {
		for _, tag := range f.Metadata.Labels.value {
			if strings.HasPrefix(strings.ToLower(string(tag)), "tlp") && d.corrects() {
				d.addLabel(string(tag))
			}
		}
	}},
	{"finding_info.desc, finding_info.uid, metadata.product", "description", "the text and one line with the rest",
		func(f *finding, d *draft) {
			d.Description = string(f.Finding.Desc)
			d.detail("finding", f.Finding.UID)
			d.detail("product", strings.TrimSpace(string(f.Metadata.Product.Vendor+" "+f.Metadata.Product.Name)))
			if d.ObservedAt != nil {
				d.detail("at", d.ObservedAt.Format(time.RFC3339Nano))
			}
		}},
	{"resources[] and device: hostname, name or uid; ip", "affected_assets", "resources[0].type is the asset_type",
		func(f *finding, d *draft) {
			for _, r := range append(slices.Clip(f.Resources.value), f.Device) {
				switch {
				case r.Hostname != "":
					d.asset(string(r.Hostname))
				case r.Name != "":
					d.asset(string(r.Name))
				default:
					d.asset(string(r.UID))
				}
				d.asset(string(r.IP))
				d.addHome(string(r.IP))
			}
			if len(f.Resources.value) > 0 {
				d.AssetType = oneLine(string(f.Resources.value[0].Type), federation.MaxAssetType)
			}
		}},
	{"observables[]", "iocs or affected_assets", "see the table below", func(f *finding, d *draft) {
		for _, o := range f.Observables.value {
			for _, t := range observableTypes {
				if !o.TypeID.known || t.id != o.TypeID.value {
					continue
				}
				for _, v := range o.Value {
					t.add(d, v)
				}
			}
		}
	}},
	{"evidences[]: src_endpoint, dst_endpoint, url, http_request, query, file, process.file, user, actor.user",
		"iocs or affected_assets", "addresses, names, URLs, user agents, hashes and accounts", func(f *finding, d *draft) {
			for _, e := range f.Evidences.value {
				e.addTo(d)
			}
		}},
	{"malware[]: cves, files; vulnerabilities[].cve", "iocs (cve, hash_…)", "", func(f *finding, d *draft) {
		for _, m := range f.Malware.value {
			for _, c := range m.CVEs.value {
				d.ioc(federation.CVE, string(c.UID))
			}
			for _, file := range m.Files.value {
				file.addTo(d)
			}
		}
		for _, v := range f.Vulnerabilities.value {
			d.ioc(federation.CVE, string(v.CVE.UID))
		}
	}},
	{"finding_info.attacks[] and attacks[]: sub_technique.uid, or technique.uid", "mitre_techniques", "",
		func(f *finding, d *draft) {
			for _, a := range append(slices.Clip(f.Finding.Attacks.value), f.Attacks.value...) {
				if a.SubTechnique.UID != "" {
					d.technique(string(a.SubTechnique.UID))
				} else {
					d.technique(string(a.Technique.UID))
				}
			}
		}},
}

func isOCSF(r *record) bool { return r.has("class_uid") }

// mapOCSF maps an OCSF event. Only Detection Findings and Security Findings are alerts.
func mapOCSF(r *record, d *draft) (skipped string) {
	var head struct {
		Class number `json:"class_uid"`
	}
	if err := json.Unmarshal(r.data, &head); err != nil {
		d.err = decodeError(OCSF, err)
		return ""
	}
	if !head.Class.known {
		d.reject("class_uid", head.Class.String(), "the number of an OCSF class, such as 2004")
		return ""
	}
	if head.Class.value != detectionFinding && head.Class.value != securityFinding {
		return "ocsf class " + strconv.FormatInt(head.Class.value, 10)
	}
	var f finding
	if !d.decode(OCSF, r, &f) {
		return ""
	}
	if head.Class.value == securityFinding {
		f.Status = f.State
		if !r.has("finding_info") {
			f.Finding = f.Security.value
		}
	}
	applyAll(ocsfMappings, &f, d)
	return ""
}

// setTime uses the latest of time, end_time and last_seen_time, because updates of a finding do not change time.
func (f *finding) setTime(d *draft) {
	if f.Time == "" || f.Time == "0" {
		d.observed("time_dt", f.TimeText)
	} else {
		d.observed("time", f.Time)
	}
	for _, later := range []timestamp{f.EndTime, f.Finding.LastSeen} {
		if t, ok := d.time(later, nil); ok && (d.ObservedAt == nil || t.After(*d.ObservedAt)) {
			d.ObservedAt = &t
		}
	}
}

// closed reports whether the finding needs no action: it was closed, or it is a passed check.
func (f *finding) closed() bool {
	const (
		closeActivity = 3
		passed        = 1
	)
	if f.Activity.known && f.Activity.value == closeActivity || isPass(f.StatusCode) ||
		isPass(f.Compliance.StatusName) || f.Compliance.Status.known && f.Compliance.Status.value == passed {
		return true
	}
	for _, s := range closedStatuses {
		if f.Status.known && f.Status.value == s.id {
			return true
		}
		if (!f.Status.known || f.Status.value == 0) && strings.EqualFold(string(f.StatusName), s.caption) {
			return true
		}
	}
	return false
}

func isPass(status text) bool {
	return strings.EqualFold(string(status), "pass") || strings.EqualFold(string(status), "passed")
}

func (e evidence) addTo(d *draft) {
	connection{
		client: string(e.Source.IP), server: string(e.Destination.IP), port: string(e.Destination.Port),
		method: string(e.Request.Method), requested: []string{string(e.URL.Text), string(e.Request.URL.Text)},
	}.addRequested(d)
	for _, p := range []ocsfEndpoint{e.Source, e.Destination} {
		own := d.isOwnText(string(p.IP))
		d.address(string(p.IP))
		d.host(string(p.Hostname), own)
		if !own {
			d.host(string(p.Domain), false)
		}
	}
	d.host(string(e.Query.Hostname), false)
	if !d.isOwnText(string(e.Destination.IP)) {
		d.ioc(federation.URL, string(e.URL.Text))
		d.ioc(federation.URL, string(e.Request.URL.Text))
	}
	d.ioc(federation.UserAgent, oneLine(string(e.Request.UserAgent), federation.MaxIOCValue))
	d.account(string(e.User.value.Name))
	d.account(string(e.Actor.value.User.Name))
	e.File.addTo(d)
	e.Process.File.addTo(d)
}

func (f ocsfFile) addTo(d *draft) {
	for _, h := range f.Hashes.value {
		if !d.systemProgram(string(cmp.Or(f.Path, f.Name)), string(h.Value)) {
			d.ioc(anyHash, string(h.Value))
		}
	}
}
