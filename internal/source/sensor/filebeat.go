package sensor

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
)

// eveFields are the fields of an EVE record that the Suricata module of Filebeat moves to other fields. Each element
// has the name of the original field (eve) and the name of the field in the document of Filebeat (from).
var eveFields = []struct {
	eve  string
	from path
}{
	{"timestamp", mustPath("@timestamp")},
	{"src_ip", mustPath("source.ip|source.address")},
	{"src_port", mustPath("source.port")},
	{"dest_ip", mustPath("destination.ip|destination.address")},
	{"dest_port", mustPath("destination.port")},
	{"proto", mustPath("network.transport")},
	{"app_proto", mustPath("network.protocol")},
	{"alert.severity", mustPath("event.severity")},
	{"alert.signature", mustPath("rule.name")},
	{"alert.category", mustPath("rule.category")},
	{"alert.metadata.cve", mustPath("suricata.eve.alert.cve")},
	{"alert.metadata.mitre_technique_id", mustPath("threat.technique.id")},
	{"http.hostname", mustPath("url.domain")},
	{"http.url", mustPath("url.original")},
	{"http.http_user_agent", mustPath("user_agent.original")},
	{"dns.rrname", mustPath("dns.question.name")},
	{"tls.sni", mustPath("tls.client.server_name")},
}

func mustPath(text string) path {
	p, err := parsePath(text)
	if err != nil {
		panic(err) // every test finds this
	}
	return p
}

// fromFilebeat returns the EVE record in a document of the Suricata module of Filebeat, or nil.
func fromFilebeat(r *record) (*record, error) {
	eve := find(r.root, mustPath("suricata.eve").alternatives[0])
	if len(eve) != 1 || !eve[0].isObject() {
		return nil, nil //nolint:nilnil // another kind of record is no error
	}
	if err := r.checkDecodable(); err != nil {
		return nil, err
	}
	var object map[string]any
	dec := json.NewDecoder(bytes.NewReader(eve[0].raw()))
	dec.UseNumber() // the text of a number stays as it is
	if err := dec.Decode(&object); err != nil {
		return nil, decodeError(Suricata, err)
	}
	for _, f := range eveFields {
		if values := f.from.values(r.root); len(values) == 1 {
			setMissing(object, f.eve, values[0])
		} else if len(values) > 1 {
			setMissing(object, f.eve, values)
		}
	}
	if slices.Contains(mustPath("event.type").values(r.root), "denied") {
		setMissing(object, "alert.action", "blocked")
	}
	data, err := json.Marshal(object)
	if err != nil {
		return nil, decodeError(Suricata, err)
	}
	return newRecord(data)
}

// setMissing sets a field inside objects unless it exists.
func setMissing(object map[string]any, name string, value any) {
	first, rest, nested := strings.Cut(name, ".")
	if !nested {
		if _, ok := object[name]; !ok {
			object[name] = value
		}
		return
	}
	if _, ok := object[first]; !ok {
		object[first] = map[string]any{}
	}
	if inner, ok := object[first].(map[string]any); ok {
		setMissing(inner, rest, value)
	}
}
