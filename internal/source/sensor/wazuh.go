package sensor

import (
	"bytes"
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// wazuhAlert is the part of a line of alerts.json that is mapped.
type wazuhAlert struct {
	Timestamp timestamp `json:"timestamp"`
	ID        text      `json:"id"`
	Location  text      `json:"location"`
	FullLog   text      `json:"full_log"`
	Rule      struct {
		ID          number `json:"id"`
		Level       number `json:"level"`
		Description text   `json:"description"`
		Groups      texts  `json:"groups"`
		CVE         text   `json:"cve"`
		Mitre       struct {
			ID texts `json:"id"`
		} `json:"mitre"`
	} `json:"rule"`
	Agent struct {
		ID   text `json:"id"`
		Name text `json:"name"`
		IP   text `json:"ip"`
	} `json:"agent"`
	Manager struct {
		Name text `json:"name"`
	} `json:"manager"`
	Predecoder struct {
		Hostname text `json:"hostname"`
	} `json:"predecoder"`
	Syscheck struct {
		Path   text `json:"path"`
		MD5    text `json:"md5_after"`
		SHA1   text `json:"sha1_after"`
		SHA256 text `json:"sha256_after"`
	} `json:"syscheck"`
	// Data contains the fields that the decoder found. They differ between decoders.
	Data json.RawMessage `json:"data"`

	data   map[string]any
	fields []wazuhField
	// isEVE is set if Data is an alert of Suricata. Its fields are not searched: "hash" is there no hash of a file.
	isEVE bool
}

// wazuhLevels maps the rule levels of Wazuh to severities, most severe first.
var wazuhLevels = []level{
	{15, federation.Critical}, {12, federation.High}, {7, federation.Medium}, {4, federation.Low}, {0, federation.Info},
}

// wazuhCarries are the log line, its decoded fields, and the objects of integrations such as ms-graph and aws.
var wazuhCarries = []path{mustPath("full_log"), mustPath("data"), mustPath("data.*"), mustPath("data.aws.finding")}

// wazuhManager is the agent ID of the manager itself.
const wazuhManager = "000"

var wazuhMappings = slices.Concat([]mapping[wazuhAlert]{
	{"rule.description", "title", "on one line, at most 300 characters", func(w *wazuhAlert, d *draft) {
		d.Title = string(w.Rule.Description)
		if d.Title == "" && w.Rule.ID.known {
			d.Title = "Wazuh rule " + w.Rule.ID.String()
		}
	}},
	{"–", "source", "`wazuh`", func(_ *wazuhAlert, d *draft) { d.Source = string(Wazuh) }},
	{"rule.level", "severity", "see the table below; 0 if missing", func(w *wazuhAlert, d *draft) {
		if !w.Rule.Level.known || w.Rule.Level.value < 0 {
			d.unknownSeverity("rule.level", w.Rule.Level.String())
			return
		}
		for _, l := range wazuhLevels {
			if w.Rule.Level.value >= l.from {
				d.Severity = l.severity
				return
			}
		}
	}},
	{"timestamp", "observed_at", "in UTC if it has no zone", func(w *wazuhAlert, d *draft) {
		d.observed("timestamp", w.Timestamp)
	}},
	{"manager.name, id, rule.id, agent.id, timestamp", "external_id", "because several alerts can have the same id",
		(*wazuhAlert).setExternalID},
	{"full_log, rule.id, rule.level, rule.groups, agent.name, location, syscheck.path", "description",
		"the log line and one line with the rest", func(w *wazuhAlert, d *draft) {
			d.Description = string(w.FullLog)
			d.detail("rule", w.Rule.ID)
			d.detail("level", w.Rule.Level)
			for _, g := range w.Rule.Groups {
				d.detail("group", g)
			}
			d.detail("agent", w.Agent.Name)
			d.detail("location", w.Location)
			d.detail("path", w.Syscheck.Path)
			d.detail("at", w.Timestamp)
		}},
	{"agent.name, agent.ip; predecoder.hostname, location", "affected_assets",
		"for agent 000, the device that sent the log by syslog, and the manager only for its own logs",
		(*wazuhAlert).addAssets},
	{"syscheck.path", "iocs (registry_key)", "only registry keys; the path of a file is in the description",
		func(w *wazuhAlert, d *draft) {
			key := string(w.Syscheck.Path)
			if strings.HasPrefix(key, "[x") { // old versions write "[x64] HKEY_…"
				_, key, _ = strings.Cut(key, "] ")
			}
			d.ioc(federation.RegistryKey, key)
		}},
	{"syscheck.md5_after, sha1_after, sha256_after", "iocs (hash_…)",
		"from rule level 12 on, because most changed files " +
			"are harmless", func(w *wazuhAlert, d *draft) {
			const minLevel = 12
			if w.Rule.Level.value < minLevel {
				return
			}
			d.ioc(federation.MD5, string(w.Syscheck.MD5))
			d.ioc(federation.SHA1, string(w.Syscheck.SHA1))
			d.ioc(federation.SHA256, string(w.Syscheck.SHA256))
		}},
	{"rule.cve", "iocs (cve)", "", func(w *wazuhAlert, d *draft) { d.ioc(federation.CVE, string(w.Rule.CVE)) }},
	{"rule.mitre.id", "mitre_techniques", "a list or a string", func(w *wazuhAlert, d *draft) {
		for _, t := range w.Rule.Mitre.ID {
			d.technique(t)
		}
	}},
}, wazuhDataMappings)

// isWazuh reports whether a record is a line of alerts.json, or of archives.json, which also contains events without a
// rule.
func isWazuh(r *record) bool {
	if rule, ok := r.fields["rule"]; ok && bytes.Contains(rule, []byte(`"level"`)) {
		return true
	}
	return r.has("agent", "manager", "id", "location")
}

// mapWazuh maps a line of alerts.json or archives.json. Events to which no rule applies are no alerts.
func mapWazuh(r *record, d *draft) (skipped string) {
	w, isDecoded := r.decoded.(*wazuhAlert)
	if !isDecoded {
		if w = new(wazuhAlert); !d.decode(Wazuh, r, w) {
			return ""
		}
		w.decodeData()
		r.decoded = w
	}
	if w.Rule.Level.String() == "" && (w.Agent.Name != "" || w.Agent.ID != "") {
		if !w.Rule.ID.known {
			return "wazuh event without a rule"
		}
		w.Rule.Level = number{known: true} // Wazuh omits level 0
	}
	d.addHome(string(w.Agent.IP))
	applyAll(wazuhMappings, w, d)
	if w.isEVE && !d.corrects050() {
		d.addEVE050(w.Data)
	}
	return ""
}

// decodeData decodes the field data. A decoder can also store text there, which has no fields.
func (w *wazuhAlert) decodeData() {
	if json.Unmarshal(w.Data, &w.data) != nil {
		return
	}
	_, hasAlert := w.data["alert"].(map[string]any)
	if w.isEVE = hasAlert && w.data["event_type"] == "alert"; !w.isEVE {
		w.addFields("", w.data)
	}
}

// setExternalID sets the ID of the alert, if the record has one.
func (w *wazuhAlert) setExternalID(d *draft) {
	if w.ID == "" {
		return
	}
	parts := []string{string(w.Manager.Name), string(w.ID)}
	if d.corrects() {
		parts = append(parts, w.Rule.ID.String(), string(w.Agent.ID))
		if d.ObservedAt != nil {
			parts = append(parts, strconv.FormatInt(d.ObservedAt.UnixMilli(), 10))
		}
	}
	d.setExternalID(slices.DeleteFunc(parts, func(part string) bool { return part == "" })...)
}

// cloudServices are the fields of the object "data" that contain logs of cloud services, which the manager queries.
var cloudServices = []string{"aws", "azure", "gcp", "github", "ms-graph", "office365"}

// addAssets adds the host to which the alert applies. The agent 000 is the manager, which also receives the logs of
// devices without an agent and of cloud services.
func (w *wazuhAlert) addAssets(d *draft) {
	if w.Agent.ID == wazuhManager {
		sender, isAddress := parseAddress(string(w.Location))
		if isAddress {
			d.asset(sender.String())
			d.addHome(sender.String())
		}
		d.asset(string(w.Predecoder.Hostname))
		isCloud := slices.ContainsFunc(cloudServices, func(name string) bool { return w.data[name] != nil })
		if isAddress || w.Predecoder.Hostname != "" || isCloud {
			return
		}
	}
	d.asset(string(w.Agent.Name))
	if w.Agent.IP != "any" {
		d.asset(string(w.Agent.IP))
	}
}
