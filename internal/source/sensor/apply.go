package sensor

import (
	"cmp"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/internal/sharing/label"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// matches reports whether all conditions hold.
func matches(record node, all []condition) bool { return failed(record, all) == nil }

// failed returns the first condition that does not hold, or nil.
func failed(record node, all []condition) *condition {
	for i, c := range all {
		if !c.holds(record) {
			return &all[i]
		}
	}
	return nil
}

// mapRecord fills the draft with the fields of a record. If the record is not an alert, it only returns the kind of the
// record.
func (m *Mapping) mapRecord(record node, d *draft) (skipped string) {
	if reason, isSkipped := m.skips(record); isSkipped {
		if reason != nil && d.trace != nil {
			d.reason = reason.failure()
		}
		return m.skippedKind()
	}
	applyAll(m.rows, &record, d)
	return ""
}

func (m *Mapping) skippedKind() string { return m.Format + " record" }

// skips reports whether a record is no alert. unmet is the condition that it fails, or nil if the format has no alerts.
func (m *Mapping) skips(record node) (unmet *condition, isSkipped bool) {
	if len(m.rows) == 0 {
		return nil, true
	}
	if c := failed(record, m.only); c != nil {
		return c, true
	}
	holds := func(c condition) bool { return c.holds(record) }
	i := slices.IndexFunc(m.routine, holds)
	if i < 0 || slices.ContainsFunc(m.unless, holds) {
		return nil, false
	}
	opposite := m.routine[i]
	opposite.not = !opposite.not
	return &opposite, true
}

// mappings returns the mappings for all fields of the alert. The conversion and the manual use them.
func (m *Mapping) mappings() []mapping[node] {
	var rows []mapping[node]
	add := func(r rule, to, note string, apply func(record node, d *draft)) {
		if !r.isSet() {
			return
		}
		switch {
		case r.Note != "":
			note = r.Note
		case r.Text != "":
			note = "`" + r.Text + "`"
		}
		rows = append(rows, mapping[node]{r.String(), to, note, func(record *node, d *draft) { apply(*record, d) }})
	}
	add(m.Title, "title", "", func(record node, d *draft) {
		if d.Title = m.Title.title(record, d); d.Title == "" {
			d.reject(m.Title.String(), "", "is missing, and the alert needs it as its title")
		}
	})
	note := "`" + cmp.Or(m.Source.Text, m.Format) + "`"
	if len(m.Source.From) > 0 {
		note = "in lower case; " + note + " if missing"
	}
	rows = append(rows,
		mapping[node]{m.Source.String(), "source", cmp.Or(m.Source.Note, note), func(record *node, d *draft) {
			d.Source = cmp.Or(strings.ToLower(m.Source.value(*record)), m.Format)
		}}, mapping[node]{m.Severity.String(), "severity", m.Severity.severityNote(), func(record *node, d *draft) {
			m.Severity.setSeverity(*record, d)
		}})
	add(m.ObservedAt, "observed_at", "", func(record node, d *draft) {
		d.ObservedAt = m.ObservedAt.time(record, d, "observed_at", "the alert has the time of its arrival")
	})
	idNote := ""
	if m.Incidents {
		idNote = incidentNote
	}
	add(m.ExternalID, "external_id", idNote, func(record node, d *draft) {
		var parts []string
		for _, p := range m.ExternalID.paths() {
			parts = append(parts, p.value(record))
		}
		for _, p := range m.ExternalID.With {
			if v := p.value(record); v != "" {
				parts = append(parts, v)
			}
		}
		d.setExternalID(parts...)
		d.Incident = m.Incidents
	})
	add(m.ChangedAt, "changed_at", "", func(record node, d *draft) {
		d.ChangedAt = m.ChangedAt.time(record, d, "changed_at", "the record cannot reopen its alert")
	})
	add(m.Closed, "closed", "if it is "+list(m.Closed.Values), func(record node, d *draft) {
		d.Closed = slices.ContainsFunc(m.Closed.values(record), func(v string) bool {
			_, closed := m.Closed.translate(v)
			return closed
		})
	})
	add(m.Series, "series", "a closed record also closes the open events of its series", func(record node, d *draft) {
		d.Series = oneLine(m.Series.value(record), federation.MaxExternalID)
	})
	add(m.EndedAt, "ended_at", "of a closed record; later events stay open", func(record node, d *draft) {
		if d.Closed && !strings.HasPrefix(m.EndedAt.value(record), "0001-") { // Go writes no time in this way
			d.EndedAt = m.EndedAt.time(record, d, "ended_at", "the record closes only its own event")
		}
	})
	add(m.InnerTitle, "inner", "see *A record inside an alert*", func(record node, d *draft) {
		d.addThreatName(m.InnerTitle.value(record))
	})
	add(m.TLP, "tlp", "", m.TLP.setTLP)
	add(m.Description, "description", "", func(record node, d *draft) {
		d.Description = m.Description.expand(strings.Join(m.Description.values(record), "\n"), record)
	})
	if len(m.Details) > 0 {
		rows = append(rows,
			mapping[node]{m.Details.String(), "description", "with their names", func(record *node, d *draft) {
				for _, one := range m.Details {
					d.detail(one.name, strings.Join(one.path.values(*record), ", "))
				}
			}})
	}
	add(m.AssetType, "asset_type", "", func(record node, d *draft) {
		d.AssetType = oneLine(m.AssetType.value(record), federation.MaxAssetType)
	})
	add(m.AffectedAssets, "affected_assets", "", func(record node, d *draft) {
		for _, v := range m.AffectedAssets.values(record) {
			if a, ok := parseAddress(v); !ok || !a.IsLoopback() && !a.IsLinkLocalUnicast() {
				d.addHome(v)
				d.asset(v)
			}
		}
	})
	add(m.Workloads, "affected_assets", "joined by `/`", func(record node, d *draft) {
		for _, g := range m.Workloads.From {
			d.workload(g, record)
		}
	})
	add(m.Connection.added(), "iocs or affected_assets", "see *Proxies, resolvers and NAT*", m.Connection.addTo)
	if len(m.commandServer) > 0 {
		add(m.Connection.Client, "severity", "see *Command servers*", m.rateCommandServer)
	}
	add(m.OwnHosts, "iocs or affected_assets", "a name is an asset, unless its address is an IOC",
		func(record node, d *draft) {
			for _, g := range m.OwnHosts.From {
				d.ownHost(g.values(record))
			}
		})
	add(m.Hosts, "iocs or affected_assets", "see *Addresses*", func(record node, d *draft) {
		for _, g := range m.Hosts.From {
			d.endpoint(g.values(record))
		}
	})
	add(m.IOCs, "iocs", "", func(record node, d *draft) {
		for _, v := range m.IOCs.values(record) {
			d.anyIOC(v)
		}
	})
	add(m.MISPAttributes, "iocs", "", func(record node, d *draft) { d.mispAttributes(m.MISPAttributes, record) })
	if len(m.Programs) > 0 {
		rows = append(rows, mapping[node]{m.Programs.String(), "iocs", "see *Programs*", func(record *node, d *draft) {
			m.Programs.addTo(*record, d)
		}})
	}
	add(m.MitreTechniques, "mitre_techniques", "", func(record node, d *draft) {
		for _, v := range m.MitreTechniques.values(record) {
			for _, id := range techniqueInText.FindAllString(strings.ToUpper(v), maxCandidates+1) {
				d.technique(id)
			}
		}
	})
	add(m.Sensor, "affected_assets", "only if the record names no other host", func(record node, d *draft) {
		if len(d.AffectedAssets) == 0 {
			d.asset(m.Sensor.value(record))
		}
	})
	add(m.Accounts, "affected_assets", "see *Accounts*", func(record node, d *draft) {
		for _, v := range m.Accounts.values(record) {
			d.account(v)
		}
	})
	return rows
}

// incidentNote is the note in the manual for the ID of an incident.
const incidentNote = "an incident"

var techniqueInText = regexp.MustCompile(`\bT[0-9]{4}([._][0-9]{3})?\b`)

func list(values map[string]string) string {
	return strings.Join(slices.Sorted(maps.Keys(values)), ", ")
}

func (g group) values(record node) (all []string) {
	for _, p := range g {
		all = append(all, p.values(record)...)
	}
	return all
}

func (p path) String() string { return strings.ReplaceAll(p.text, "|", " or ") }

// name returns the last name of the path.
func (p path) name() string {
	last := p.alternatives[0][len(p.alternatives[0])-1].names
	return last[len(last)-1]
}

// title returns the first value of the rule, or a later one if the first is only a number or a placeholder.
func (r rule) title(record node, d *draft) string {
	if r.Text != "" {
		return r.expand(r.Text, record)
	}
	number, placeholder := "", ""
	for _, p := range r.paths() {
		v := p.value(record)
		if text, ok := r.translate(v); ok && d.corrects030() {
			v = text
		}
		switch {
		case v == "":
		case isPlaceholder(v) && d.corrects030():
			placeholder = cmp.Or(placeholder, v)
		case isCode(v):
			number = cmp.Or(number, v)
		case number == "" || d.corrects():
			return r.expand(v, record)
		}
	}
	return cmp.Or(number, placeholder)
}

// isCode reports whether a text is a decimal or hexadecimal number, possibly with punctuation.
func isCode(text string) bool {
	return strings.ContainsAny(text, "0123456789") && strings.Trim(text, "0123456789ABCDEFx.:-_ ") == ""
}

// variable matches the name of a field in a text.
var variable = regexp.MustCompile(`\$[\w.]+\$`)

// maxVariables is the maximum number of variables that are replaced in a text.
const maxVariables = 20

// expand replaces each $name$ in a text with the value of this field, if the rule has variables and the field exists.
func (r rule) expand(text string, record node) string {
	if len(r.Variables) == 0 {
		return text
	}
	count := 0
	return variable.ReplaceAllStringFunc(text, func(name string) string {
		if count++; count > maxVariables || len(name) > maxNames {
			return name
		}
		for _, object := range r.Variables {
			names := strings.FieldsFunc(object+"."+strings.Trim(name, "$"), func(c rune) bool { return c == '.' })
			if v := (path{alternatives: [][]section{{{names: names}}}}).value(record); v != "" {
				return truncate(v, federation.MaxTitle)
			}
		}
		return name
	})
}

// translate returns the translation of a value. Numbers such as 3.0, as some tools write them, count as 3.
func (r rule) translate(value string) (text string, ok bool) {
	text, ok = r.Values[strings.TrimSuffix(strings.ToLower(value), ".0")]
	return text, ok
}

// setTLP uses the strictest label of the record. Values without a translation can be labels themselves, such as
// "tlp:amber".
func (r rule) setTLP(record node, d *draft) {
	for _, v := range r.values(record) {
		if t, ok := r.translate(v); ok {
			v = t
		}
		d.addLabel(v)
	}
}

// addLabel adds a text that may be a label, with or without the prefix "TLP:".
func (d *draft) addLabel(text string) {
	found := label.Found{TLP: d.TLP, Unresolved: d.unresolved}
	if t := federation.ParseTLP(text); t.Valid() {
		found.TLP = label.Strictest(found.TLP, t)
	}
	if !d.isFormer {
		found.AddTag(text, d.markings)
	}
	d.TLP, d.unresolved = found.TLP, found.Unresolved
}

// endpoint adds the addresses, names and URLs of one host. If an address belongs to the site, its names are assets and
// its URLs are no IOCs.
func (d *draft) endpoint(values []string) {
	host := requestedHost(values)
	if d.webProxy != "" {
		values = slices.DeleteFunc(slices.Clone(values), func(v string) bool { return v == d.webProxy })
	}
	own := slices.ContainsFunc(values, d.isOwnText)
	for _, v := range values {
		switch {
		case isPlaceholder(v) && d.corrects():
		case !strings.Contains(v, "/"):
			d.host(v, own)
		case own:
		case strings.HasPrefix(v, "/"):
			if u := requestURL(host, v); u != "" && !isInternalName(hostName(host)) && d.corrects040() {
				d.requested(u)
			}
		case !strings.Contains(v, "://"):
			d.requested("http://" + v)
		default:
			d.requested(v)
		}
	}
}

// requested adds the URL of a request to the IOCs. If the URL has an address of the site, that server is an asset
// instead: a web application firewall names the protected server only there.
func (d *draft) requested(address string) {
	if u, err := url.Parse(address); err == nil && d.isOwnText(u.Hostname()) && d.corrects() {
		d.address(u.Hostname())
		return
	}
	d.ioc(federation.URL, address)
}

// anyIOC adds the IOCs in a value. The value can be a single IOC, a list that is separated by commas, semicolons or
// vertical bars, or a STIX pattern such as "[ipv4-addr:value = '203.0.113.5']".
func (d *draft) anyIOC(value string) {
	if d.candidates > maxCandidates {
		return
	}
	if _, ok := parseAddress(value); ok {
		d.address(value)
		return
	}
	if i, ok := d.readIOC("", value); ok {
		d.IOCs.Items = append(d.IOCs.Items, i)
		return
	}
	if strings.HasPrefix(value, "[") {
		d.stixPattern(value)
		return
	}
	var parts []string
	for part := range strings.FieldsFuncSeq(value, func(r rune) bool { return r == '|' || r == ',' || r == ';' }) {
		if !d.countCandidate() {
			return
		}
		parts = append(parts, part)
	}
	if len(parts) > 1 {
		isHash := func(part string) bool { _, ok := federation.ReadIOC(anyHash, part); return ok }
		isFile := slices.ContainsFunc(parts, isHash)
		for _, part := range parts {
			if isFile && !isHash(part) { // "setup.com|44d8…" is no domain
				d.ioc(federation.FilePath, part)
			} else {
				d.anyIOC(strings.TrimSpace(part))
			}
		}
		return
	}
	if _, hash, named := strings.Cut(value, "="); named { // such as SHA256=…
		d.ioc(anyHash, hash)
	}
}
