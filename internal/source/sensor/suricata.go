package sensor

import (
	"cmp"
	"encoding/json"
	"net"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// eve is the part of a Suricata EVE record that is mapped.
type eve struct {
	Timestamp  timestamp `json:"timestamp"`
	FlowID     number    `json:"flow_id"`
	SrcIP      text      `json:"src_ip"`
	SrcPort    number    `json:"src_port"`
	DestIP     text      `json:"dest_ip"`
	DestPort   number    `json:"dest_port"`
	Proto      text      `json:"proto"`
	AppProto   text      `json:"app_proto"`
	FirstProto text      `json:"app_proto_orig"`
	Direction  text      `json:"direction"`
	XFF        text      `json:"xff"`
	Alert      eveAlert  `json:"alert"`
	Verdict    struct {
		Action text `json:"action"`
	} `json:"verdict"`
	HTTP struct {
		Hostname  text   `json:"hostname"`
		URL       text   `json:"url"`
		Method    text   `json:"http_method"`
		UserAgent text   `json:"http_user_agent"`
		Port      number `json:"http_port"`
		XFF       text   `json:"xff"`
	} `json:"http"`
	TLS struct {
		SNI text `json:"sni"`
	} `json:"tls"`
	QUIC lenient[struct {
		SNI text `json:"sni"`
	}] `json:"quic"`
	DNS struct {
		RRName  text      `json:"rrname"`
		Query   questions `json:"query"`
		Queries questions `json:"queries"`
	} `json:"dns"`
	Email struct {
		From text  `json:"from"`
		URLs texts `json:"url"`
	} `json:"email"`
	FileInfo eveFile            `json:"fileinfo"`
	Files    lenient[[]eveFile] `json:"files"`
}

type eveAlert struct {
	Action    text   `json:"action"`
	Signature text   `json:"signature"`
	ID        number `json:"signature_id"`
	Category  text   `json:"category"`
	Severity  number `json:"severity"`
	XFF       text   `json:"xff"`
	Metadata  struct {
		Techniques texts `json:"mitre_technique_id"`
		Severity   texts `json:"signature_severity"`
		CVE        texts `json:"cve"`
	} `json:"metadata"`
}

type eveFile struct {
	MD5    text `json:"md5"`
	SHA1   text `json:"sha1"`
	SHA256 text `json:"sha256"`
}

// questions contains the names in DNS queries. Their JSON type depends on the version of Suricata.
type questions []string

// UnmarshalJSON implements json.Unmarshaler.
func (q *questions) UnmarshalJSON(data []byte) error {
	var list []struct {
		RRName string `json:"rrname"`
	}
	if json.Unmarshal(data, &list) == nil {
		for _, e := range list {
			*q = append(*q, e.RRName)
		}
	}
	return nil
}

// successCategory is a category of signatures that detect a successful attack: malware contacts its command server, or
// an attacker has gained access. Attempts, scans and exploit kits are not successful attacks.
type successCategory struct {
	category string
	// groups limits the category to these groups of signatures. The category of trojans needs it, because rule sets
	// also use it for adware and attempts.
	groups []string
}

var successCategories = []successCategory{
	{category: "Malware Command and Control Activity Detected"},
	{category: "Domain Observed Used for C2 Detected"},
	{category: "Successful Administrator Privilege Gain"},
	{category: "Successful User Privilege Gain"},
	{category: "Successful Credential Theft Detected"},
	{category: "Targeted Malicious Activity was Detected"},
	{category: "A Network Trojan was detected", groups: []string{"TROJAN", "MALWARE", "CNC"}},
}

// level maps a range of a sensor's severity numbers to a severity.
type level struct {
	from     int64 // the lowest number of the range
	severity federation.Severity
}

// suricataLevels contains the priorities of Suricata, most severe first.
var suricataLevels = []level{
	{1, federation.High}, {2, federation.Medium}, {3, federation.Low}, {4, federation.Info},
}

var suricataMappings = append([]mapping[eve]{
	{"alert.signature", "title", "on one line, at most 300 characters", func(e *eve, d *draft) {
		d.Title = string(e.Alert.Signature)
		if strings.TrimSpace(d.Title) == "" && e.Alert.ID.known {
			d.Title = "Suricata signature " + e.Alert.ID.String()
		}
	}},
	{"–", "source", "`suricata`", func(_ *eve, d *draft) { d.Source = string(Suricata) }},
	{"alert.severity, alert.category, alert.action, verdict.action, alert.metadata.signature_severity", "severity",
		"see the tables below", func(e *eve, d *draft) {
			if !e.Alert.Severity.known || e.Alert.Severity.value < 1 {
				d.unknownSeverity("alert.severity", e.Alert.Severity.String())
				return
			}
			d.Severity = e.severity()
		}},
	{"timestamp", "observed_at", "in UTC if it has no zone", func(e *eve, d *draft) {
		d.observed("timestamp", e.Timestamp)
	}},
	{"timestamp, flow_id, alert.signature_id", "external_id", "if the record has all three", func(e *eve, d *draft) {
		if d.ObservedAt != nil {
			d.setExternalID(d.ObservedAt.Format(time.RFC3339Nano), e.FlowID.String(), e.Alert.ID.String())
		}
	}},
	{"proto, src_ip, src_port, dest_ip, dest_port, app_proto, alert.category, alert.signature_id, alert.action, timestamp",
		"description", "one line", func(e *eve, d *draft) {
			if e.SrcIP != "" || e.DestIP != "" {
				d.details = append(d.details, strings.TrimSpace(string(e.Proto)+" "+endpoint(e.SrcIP, e.SrcPort)+
					" -> "+endpoint(e.DestIP, e.DestPort)))
			}
			d.detail("over", e.AppProto)
			d.detail("category", e.Alert.Category)
			d.detail("sid", e.Alert.ID)
			d.detail("action", e.Alert.Action)
			d.detail("at", e.Timestamp)
		}},
}, suricataIndicators...)

// suricataIndicators contains the mappings to IOCs and assets.
var suricataIndicators = []mapping[eve]{
	{"src_ip, dest_ip, alert.xff, http.xff, xff", "iocs (ip) or affected_assets", "see *Proxies, resolvers and NAT*",
		func(e *eve, d *draft) {
			c := e.connection()
			c.addRequested(d)
			isProxy := c.addClients(d)
			if !isProxy {
				d.address(c.client)
			}
			// A signature can be about the DNS server, so it counts unless the query leaves the site.
			if isProxy || !c.hasResolver(d) || d.isOwnText(c.client) == d.isOwnText(c.server) {
				d.address(c.server)
			}
		}},
	{"dns.rrname, dns.query[].rrname, dns.queries[].rrname", "iocs (domain)", "an internal name is an asset",
		func(e *eve, d *draft) { e.connection().addQueries(d) }},
	{"tls.sni, quic.sni, http.hostname", "iocs (domain)", "an asset if the server is yours", func(e *eve, d *draft) {
		if name := string(e.QUIC.value.SNI); name != "" && d.corrects050() {
			d.host(name, e.serverIsOwn(d))
		}
		d.host(string(e.TLS.SNI), e.serverIsOwn(d))
		d.host(string(e.HTTP.Hostname), e.serverIsOwn(d))
	}},
	{"http.hostname, http.http_port, http.url", "iocs (url)", "unless the server belongs to the site",
		func(e *eve, d *draft) {
			if u := e.url(); u != "" && !e.serverIsOwn(d) {
				d.ioc(federation.URL, u)
			}
		}},
	{"http.http_user_agent", "iocs (user_agent)", "", func(e *eve, d *draft) {
		d.ioc(federation.UserAgent, oneLine(string(e.HTTP.UserAgent), federation.MaxIOCValue))
	}},
	{"email.from, email.url[]", "iocs (email, url)", "unless the site sent the email", func(e *eve, d *draft) {
		if client, _ := e.endpoints(); d.isOwnText(string(client)) {
			return
		}
		d.ioc(federation.Email, emailAddress(string(e.Email.From)))
		for _, u := range e.Email.URLs {
			d.ioc(federation.URL, u)
		}
	}},
	{"fileinfo and files[]: md5, sha1, sha256", "iocs (hash_…)", "", func(e *eve, d *draft) {
		for _, f := range append([]eveFile{e.FileInfo}, e.Files.value...) {
			d.ioc(federation.MD5, string(f.MD5))
			d.ioc(federation.SHA1, string(f.SHA1))
			d.ioc(federation.SHA256, string(f.SHA256))
		}
	}},
	{"alert.metadata.cve", "iocs (cve)", "a list or a string, also as `CVE_2021_44228`", func(e *eve, d *draft) {
		for _, c := range e.Alert.Metadata.CVE {
			ids := cveNumber.FindAllStringSubmatch(c, -1)
			if (len(ids) > 1 || !strings.HasPrefix(strings.ToUpper(c), "CVE")) && !d.corrects() {
				d.ioc(federation.CVE, strings.ReplaceAll(c, "_", "-"))
				continue
			}
			for _, id := range ids {
				d.ioc(federation.CVE, "CVE-"+id[1]+"-"+id[2])
			}
		}
	}},
	{"alert.metadata.mitre_technique_id", "mitre_techniques", "a list or a string, also as `T1071_001`",
		func(e *eve, d *draft) {
			for _, t := range e.Alert.Metadata.Techniques {
				d.technique(t)
			}
		}},
}

// eveCommon are the fields that EVE records of any type can have.
var eveCommon = []string{
	"timestamp", "event_type", "src_ip", "src_port", "dest_ip", "dest_port", "proto", "app_proto", "in_iface", "host",
}

// isSuricata reports whether a record is one of EVE. Many other products have the field event_type too, so the record
// must also have a flow ID, an object with the name of its type, or only fields that all EVE records can have.
func isSuricata(r *record) bool {
	if !r.has("event_type") {
		return false
	}
	if r.has("flow_id", "timestamp") {
		return true
	}
	kind := strings.ToLower(r.root.text("event_type"))
	if object, ok := r.root.member(kind); ok && object.isObject() && (kind == "alert" || r.has("timestamp")) {
		return true
	}
	for name := range r.fields {
		if !slices.Contains(eveCommon, name) {
			return false
		}
	}
	return true
}

// mapSuricata maps an EVE record. Only records of event_type alert are alerts.
func mapSuricata(r *record, d *draft) (skipped string) {
	var head struct {
		EventType text `json:"event_type"`
	}
	if err := json.Unmarshal(r.data, &head); err != nil {
		d.err = decodeError(Suricata, err)
		return ""
	}
	switch strings.ToLower(strings.TrimSpace(string(head.EventType))) {
	case "":
		d.reject("event_type", "", "is required: the type of an EVE record")
		return ""
	case "alert":
	default:
		return "suricata " + oneLine(string(head.EventType), 40)
	}
	var e eve
	if d.decode(Suricata, r, &e) {
		applyAll(suricataMappings, &e, d)
	}
	return ""
}

// severity returns the severity of the alert. The alert is critical if its signature says so or detects a successful
// attack, unless Suricata blocked the traffic.
func (e *eve) severity() federation.Severity {
	isCritical := func(s string) bool { return strings.EqualFold(s, string(federation.Critical)) }
	critical := slices.ContainsFunc(e.Alert.Metadata.Severity, isCritical) ||
		e.Alert.Severity.value == 1 && slices.ContainsFunc(successCategories, e.matches)
	switch {
	case critical && e.blocked():
		return federation.High
	case critical:
		return federation.Critical
	}
	severity := federation.High
	for _, l := range suricataLevels {
		if e.Alert.Severity.value >= l.from {
			severity = l.severity
		}
	}
	return severity
}

// rateFastLog gives a successful attack in fast.log the severity that it has in EVE.
func (d *draft) rateFastLog(record node) {
	var e eve
	e.Alert.Signature, e.Alert.Category = text(record.text("signature")), text(record.text("classification"))
	e.Alert.Severity.value = 1
	isBlocked := slices.Contains([]string{"drop", "reject", "block", "reset"}, strings.ToLower(record.text("action")))
	if record.text("priority") == "1" && !isBlocked && e.severity() == federation.Critical && d.corrects040() {
		if d.Severity = federation.Critical; d.trace != nil {
			d.trace("classification")
		}
	}
}

func (e *eve) blocked() bool {
	return e.Alert.Action == "blocked" || e.Verdict.Action == "drop" || e.Verdict.Action == "reject"
}

// cveNumber matches the year and the number of a CVE. One entry in the metadata of a rule can join several.
var cveNumber = regexp.MustCompile(`(\d{4})[-_](\d{4,})`)

// matches reports whether the alert is in a category. The group of a signature is the second word of its name.
func (e *eve) matches(c successCategory) bool {
	if !strings.EqualFold(string(e.Alert.Category), c.category) {
		return false
	}
	words := strings.Fields(string(e.Alert.Signature))
	return len(c.groups) == 0 || len(words) > 1 && slices.Contains(c.groups, words[1])
}

// endpoints returns the addresses of the connection. The server is the destination, unless the record describes a
// packet to the client. Without a direction, the server has the lower port.
func (e *eve) endpoints() (client, server text) {
	if e.Direction == "to_client" || e.Direction == "" && e.SrcPort.known && e.SrcPort.value < e.DestPort.value {
		return e.DestIP, e.SrcIP
	}
	return e.SrcIP, e.DestIP
}

func (e *eve) serverIsOwn(d *draft) bool {
	_, server := e.endpoints()
	return d.isOwnText(string(server))
}

func (e *eve) connection() connection {
	client, server := e.endpoints()
	names := slices.Concat([]string{string(e.DNS.RRName)}, e.DNS.Query, e.DNS.Queries)
	port := e.DestPort
	if server != e.DestIP {
		port = e.SrcPort
	}
	target := strings.ToLower(string(e.HTTP.URL))
	return connection{
		requested: []string{string(cmp.Or(e.HTTP.Hostname, e.TLS.SNI)), e.url()},
		port:      port.String(), method: string(e.HTTP.Method),
		asksProxy: strings.HasPrefix(target, "http://") || strings.HasPrefix(target, "https://") ||
			e.FirstProto == "http" && e.AppProto == "tls",
		client: string(client), server: string(server),
		forwardedFor: string(cmp.Or(e.Alert.XFF, e.HTTP.XFF, e.XFF)), trustsProxy: true,
		isUnconfigured: e.Alert.XFF == "" && e.XFF == "", mayBeClientPort: e.Direction == "" && server != e.DestIP,
		queries: slices.DeleteFunc(names, func(name string) bool { return name == "" }),
	}
}

// url returns the complete URL of the HTTP request, or an empty string.
func (e *eve) url() string {
	host, u := string(e.HTTP.Hostname), string(e.HTTP.URL)
	switch {
	case u == "" || host == "":
		return ""
	case strings.Contains(u, "://"):
		return u
	case e.HTTP.Port.known && e.HTTP.Port.value != 80 && !strings.Contains(host, ":"):
		host += ":" + e.HTTP.Port.String()
	}
	return requestURL(host, u)
}

func endpoint(ip text, port number) string {
	if !port.known {
		return string(ip)
	}
	return net.JoinHostPort(string(ip), port.String())
}

// emailAddress returns the address in a header such as "Name <user@example.com>".
func emailAddress(s string) string {
	if _, after, ok := strings.Cut(s, "<"); ok {
		s, _, _ = strings.Cut(after, ">")
	}
	return s
}
