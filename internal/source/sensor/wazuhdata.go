package sensor

import (
	"maps"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// wazuhField is a string, at any depth, in the object "data" of a Wazuh alert.
type wazuhField struct {
	name   string // in the normal form of fieldName
	parent string // the name of the enclosing object
	value  string
	object map[string]any // the enclosing object
}

// fieldName returns a name in lower case and without underscores, because decoders write srcip, src_ip and srcIp.
// It cuts long names, which no mapping reads.
func fieldName(name string) string {
	return strings.ToLower(strings.ReplaceAll(prefix(name, maxNames), "_", ""))
}

// addFields adds all strings in an object, at any depth.
func (w *wazuhAlert) addFields(name string, object map[string]any) {
	for _, key := range slices.Sorted(maps.Keys(object)) { // the description must not depend on chance
		w.addField(fieldName(key), name, object[key], object)
	}
}

func (w *wazuhAlert) addField(name, parent string, v any, object map[string]any) {
	switch v := v.(type) {
	case string:
		w.fields = append(w.fields, wazuhField{name, parent, v, object})
	case []any:
		for _, e := range v {
			w.addField(name, parent, e, object)
		}
	case map[string]any:
		if name != "virustotal" || isMalicious(v) {
			w.addFields(name, v)
		}
	}
}

// isMalicious reports whether VirusTotal knows the file of an alert as malware.
func isMalicious(report map[string]any) bool {
	switch report["malicious"] {
	case "0", 0.0, false, nil:
		return false
	}
	return true
}

// dataMapping returns a mapping that calls add for each string in the object "data" whose field has one of the names,
// at any depth. The name PARENT.FIELD matches only directly inside the object PARENT.
func dataMapping(names []string, to, note string, add func(d *draft, f wazuhField)) mapping[wazuhAlert] {
	wanted := map[string]bool{}
	for _, name := range names {
		parent, key, nested := strings.Cut(name, ".")
		if !nested {
			parent, key = "", parent
		}
		wanted[fieldName(parent)+"."+fieldName(key)] = true
	}
	return mapping[wazuhAlert]{"data: " + strings.Join(names, ", "), to, note, func(w *wazuhAlert, d *draft) {
		for _, f := range w.fields {
			if wanted["."+f.name] || wanted[f.parent+"."+f.name] {
				add(d, f)
			}
		}
	}}
}

// wazuhDataMappings covers the decoders of Wazuh, Windows and Sysmon events, and the integrations for VirusTotal,
// vulnerabilities and cloud services.
var wazuhDataMappings = []mapping[wazuhAlert]{
	{"data: srcip, dstip, dstport, url", "iocs or affected_assets", "see *Proxies, resolvers and NAT*",
		func(w *wazuhAlert, d *draft) {
			field := func(name string) string {
				value, _ := w.data[name].(string)
				return value
			}
			connection{
				client: field("srcip"), server: field("dstip"), port: field("dstport"), requested: []string{field("url")},
			}.addRequested(d)
		}},
	dataMapping([]string{
		"srcip", "dstip", "src_ip", "dest_ip", "dst_ip", "sourceIp", "destinationIp", "sourceAddress",
		"destAddress", "srcaddr",
		"dstaddr", "remote_ip", "ipAddress", "sourceIPAddress", "client_ip", "clientIPAddress", "actor_ip", "actorIpAddress",
		"callerIp", "callerIpAddress", "remoteIpDetails.ipAddressV4", "remoteIpDetails.ipAddressV6",
	}, "iocs (ip) or affected_assets", "see *Addresses*", func(d *draft, f wazuhField) { d.address(f.value) }),
	dataMapping([]string{"destinationHostname", "queryName", "dnsRequestAction.domain"}, "iocs (domain)",
		"an internal name is an asset", func(d *draft, f wazuhField) {
			destination, _ := f.object["destinationIp"].(string)
			d.host(f.value, d.isOwnText(destination))
		}),
	dataMapping([]string{"url"}, "iocs (url)", "only complete URLs, and not those of nested objects",
		func(d *draft, f wazuhField) {
			if f.parent == "" {
				d.ioc(federation.URL, f.value)
			}
		}),
	dataMapping([]string{"md5", "sha1", "sha256", "hash", "hashes"}, "iocs (hash_…)",
		"also as `MD5=…,SHA256=…`; not those "+
			"that osquery lists or that VirusTotal knows as harmless; see *Programs*", func(d *draft, f wazuhField) {
			if f.parent != "columns" && !d.systemProgram(f.file(), f.value) {
				addHashes(d, f.value)
			}
		}),
	dataMapping([]string{"eventdata.threat Name", "eventdata.threatName"}, "inner", "see *A record inside an alert*",
		func(d *draft, f wazuhField) { d.addThreatName(f.value) }),
	dataMapping([]string{"cve"}, "iocs (cve)", "", func(d *draft, f wazuhField) { d.ioc(federation.CVE, f.value) }),
	dataMapping([]string{"targetObject"}, "iocs (registry_key)", "", func(d *draft, f wazuhField) {
		d.ioc(federation.RegistryKey, f.value)
	}),
	dataMapping([]string{"instanceDetails.instanceId"}, "affected_assets", "", func(d *draft, f wazuhField) {
		d.asset(f.value)
	}),
	dataMapping([]string{"dstuser", "targetUserName", "eventdata.user", "userIdentity.userName", "office365.UserId"},
		"affected_assets", "see *Accounts*", func(d *draft, f wazuhField) { d.account(f.value) }),
	dataMapping([]string{"srcuser"}, "affected_assets",
		"only with dstuser, as for sudo; alone, it is often a name that an attacker has guessed",
		func(d *draft, f wazuhField) {
			if f.object["dstuser"] != nil {
				d.account(f.value)
			}
		}),
}

// file returns the path of the file to which the hashes in an event of Sysmon belong, or an empty string.
func (f wazuhField) file() string {
	for _, name := range []string{"imageLoaded", "targetFilename", "image"} {
		if file, ok := f.object[name].(string); ok {
			return file
		}
	}
	return ""
}

// addHashes adds a hash, or a list such as "MD5=…,IMPHASH=…" from Sysmon. It ignores hashes whose algorithm is no IOC
// type. An import hash (IMPHASH), for example, looks like an MD5 hash but is none.
func addHashes(d *draft, list string) {
	for h := range strings.SplitSeq(list, ",") {
		if algorithm, hash, named := strings.Cut(h, "="); named {
			d.ioc(federation.IOCType(algorithm), hash)
		} else {
			d.ioc(anyHash, h)
		}
	}
}
