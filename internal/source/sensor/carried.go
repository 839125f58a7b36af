package sensor

import (
	"cmp"
	"iter"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/internal/sharing/label"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// maxCarriers is the maximum number of alerts around a record, such as one of Splunk around one of Wazuh.
const maxCarriers = 3

// addCarried reads the first alert that a record carries with its own format, and adds it to the draft. A carried
// record that cannot be read never costs the alert around it.
func (o Options) addCarried(d *draft, r *record, f format) {
	if len(f.carries) == 0 || o.carriers == maxCarriers || o.version >= version050 || d.isExport {
		return
	}
	o.Format, o.carriers = Auto, o.carriers+1
	for field, carried := range o.carriedBy(r, f) {
		inner, err := o.readCarried(carried, d)
		if err != nil {
			d.warn(field, "", "the alert lacks the values of the record in it: "+err.Error())
		} else if inner != nil && d.corrects050() {
			if d.merge(inner); d.trace != nil {
				d.trace(field + ", as a record of " + inner.Source)
			}
			return
		}
	}
}

// carriedBy returns the objects and the lines of known formats that a record carries, with their fields.
func (o Options) carriedBy(r *record, f format) iter.Seq2[string, *record] {
	return func(yield func(string, *record) bool) {
		for _, p := range f.carries {
			for _, sections := range p.alternatives {
				for _, v := range find(r.root, sections) {
					// Any text, such as the name of a user, can come from an attacker.
					if len(v.raw()) > maxText || p.endsWith("*") && !v.isObject() {
						continue
					}
					if inner, err := o.recordIn(v.raw()); err == nil && inner != nil && !yield(p.String(), inner) {
						return
					}
				}
			}
		}
		if inner, err := fromFilebeat(r); err == nil && inner != nil {
			yield("suricata.eve", inner)
		}
	}
}

// readCarried returns the draft of a record, or nil if it is no alert of a known format.
func (o Options) readCarried(r *record, outer *draft) (*draft, error) {
	all, err := o.formats()
	if err != nil {
		return nil, err
	}
	r, f, err := o.searchEncoded(r, all)
	if err == nil && f.apply != nil && f.mapping == nil {
		err = r.checkDecodable()
	}
	if err != nil || f.apply == nil {
		return nil, err
	}
	if m := f.mapping.in(o.version); m != f.mapping {
		f = m.format()
	}
	d := o.newDraft()
	d.own = maps.Clone(outer.own)
	skipped := d.mapRecord(r, f)
	if f.name == Native && (d.err != nil || d.Validate() != nil) { // many objects resemble this format
		skipped, d.err = string(Native), nil
	}
	if skipped != "" || d.err != nil {
		return nil, d.err
	}
	d.addLabels(r, f, label.Found{})
	o.addCarried(d, r, f)
	d.isCorrected060 = differs060(r, f, d)
	return d, nil
}

// merge adds a carried alert. The title and the source stay, because rules and gates name them.
func (d *draft) merge(inner *draft) {
	proxies := inner.addedProxies()
	n := inner.finish()
	d.isCorrected060 = d.isCorrected060 || inner.isCorrected060
	if (n.Closed || n.Inner.Closed) && d.corrects060() {
		d.Inner.Closed = true
		d.details = append(d.details, "closed at its sensor")
	}
	if n.Severity.Rank() > d.Severity.Rank() && (!n.Closed || !d.corrects060()) {
		d.Severity = n.Severity
	}
	if d.Inner.Incident = n.Inner.Incident; n.Incident && d.version == current {
		d.Inner.Incident = n.ExternalID
	}
	if n.TLP != "" && n.TLP.Stricter(d.TLP.OrDefault()) {
		d.TLP, d.unresolved = n.TLP, cmp.Or(d.unresolved, inner.unresolved)
	}
	if !strings.Contains(d.Title, n.Title) {
		d.innerTitles = append(d.innerTitles, n.Source+" "+n.Title)
	}
	if len(inner.innerTitles) > 0 && d.corrects060() {
		d.innerTitles = append(d.innerTitles, inner.innerTitles...)
	}
	// The format of the carried record knows its proxies and resolvers.
	d.IOCs.Items = slices.DeleteFunc(d.IOCs.Items, func(i federation.IOC) bool {
		a, isAddress := parseAddress(i.Value)
		return isAddress && slices.Contains(inner.ignored, a)
	})
	d.AffectedAssets = slices.DeleteFunc(d.AffectedAssets, func(name string) bool {
		// An attacker can request the name of an agent.
		isRequested := slices.Contains(n.IOCs.Items, federation.IOC{Type: federation.Domain, Value: name})
		return isRequested && (slices.Contains(d.guessed, name) || !d.corrects060())
	})
	d.IOCs.Items = append(d.IOCs.Items, n.IOCs.Items...)
	isProxy := func(asset string) bool { return slices.Contains(proxies, asset) }
	d.AffectedAssets = append(d.AffectedAssets, slices.DeleteFunc(n.AffectedAssets, isProxy)...)
	d.proxies = append(d.proxies, proxies...)
	d.MitreTechniques = append(d.MitreTechniques, n.MitreTechniques...)
}

// addThreatName adds the name that an antivirus has given to a finding, unless the title has it.
func (d *draft) addThreatName(name string) {
	name = oneLine(name, federation.MaxTitle)
	if !isPlaceholder(name) && !strings.Contains(d.Title, name) && d.corrects060() {
		d.innerTitles = append(d.innerTitles, "threat "+name)
	}
}

// The beginnings of records after their syslog header. A relay can have taken the name of the format for a program.
var (
	objectFirst = regexp.MustCompile(`^(@cee: ?)?\{`)
	eventFirst  = regexp.MustCompile(`^([\w.-]+[ :]+)?(CEF|LEEF)\b|^[0-9.]+\||^([0-9/:.-]+ +)?\[`)
	fieldFirst  = regexp.MustCompile(`^[: ]*(\S*[=,]|([\w.-]+[ :]+)?%)`)
)

// isQuoted reports whether a log line only quotes the record v, such as "Invalid user CEF:0|…". An attacker could
// otherwise add IOCs to an alert, or hide it with a label.
func isQuoted(line string, v value) bool {
	begins := eventFirst
	switch {
	case v.raw == nil:
		begins = objectFirst
	case v.mapping != nil && !slices.Contains(builtIn(), v.mapping): // its pattern says where a record begins
		return false
	case v.mapping != nil && Format(v.mapping.Format) == wazuhSyslog: // so does this one
		return false
	case v.mapping != nil:
		begins = fieldFirst
	}
	return !begins.MatchString(splitMessage(strings.Trim(line, padding), current).text)
}
