package sensor

import (
	"regexp"
	"strings"

	"github.com/auroramesh/auroramesh/internal/indicator/misp"
	"github.com/auroramesh/auroramesh/internal/indicator/stix"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// mispAttributes adds the IOCs in the attributes of MISP that a rule selects.
func (d *draft) mispAttributes(r rule, record node) {
	for _, p := range r.paths() {
		for _, sections := range p.alternatives {
			for _, attribute := range find(record, sections) {
				if attribute.isObject() {
					d.mispAttribute(attribute)
				}
			}
		}
	}
}

func (d *draft) mispAttribute(n node) {
	field := func(name string) string {
		if v, ok := n.member(name); ok {
			return v.scalar()
		}
		return ""
	}
	a := misp.Attribute{Type: field("type"), Value: field("value"), ToIDs: field("to_ids"), Deleted: field("deleted")}
	use, parts := a.Read()
	if use != misp.Detection || a.Type == "filename" {
		return
	}
	if len(parts) == 0 || strings.HasPrefix(a.Type, "filename|") { // an alert also shows values that nobody would block
		d.anyIOC(a.Value)
		return
	}
	for _, p := range parts {
		d.statedIOC(federation.IOCType(p.Type), p.Value)
	}
}

// stixPattern adds the IOCs in a pattern of STIX.
func (d *draft) stixPattern(pattern string) {
	switch {
	case !d.corrects030():
		for _, m := range stixComparison.FindAllStringSubmatch(pattern, maxCandidates) {
			d.typedIOC(m[1], m[2], m[3])
		}
	case len(pattern) > maxText:
		d.warn("pattern", pattern, "it is too long, so the alert lacks its IOCs")
	default:
		for _, t := range stix.PatternValues(pattern) {
			d.statedIOC(t.Type, t.Value)
		}
	}
}

// statedIOC adds a value with the type that its publisher states, which can be empty or wrong.
func (d *draft) statedIOC(stated federation.IOCType, text string) {
	switch kind, value, ok := federation.ReadIndicator(string(stated), text); {
	case !ok || stated == "":
		d.anyIOC(text)
	case kind == string(federation.IP):
		d.address(value)
	default:
		d.ioc(federation.IOCType(kind), value)
	}
}

// stixComparison matches a comparison in a STIX pattern: the type of the object, its property and the value.
// Versions up to 0.3.0 read patterns with it.
var stixComparison = regexp.MustCompile(`([a-z0-9-]+):([^=<>\[\]]*?)\s*=\s*'([^']+)'`)

// typedIOC adds the value of a property of a STIX object, as versions up to 0.3.0 do.
func (d *draft) typedIOC(object, property, value string) {
	switch {
	case strings.HasPrefix(property, "hashes"):
		d.ioc(anyHash, value)
	case object == "file":
		d.ioc(federation.FilePath, value)
	case (object == "ipv4-addr" && strings.HasSuffix(value, "/32") || strings.HasSuffix(value, "/128") &&
		object == "ipv6-addr") && d.corrects():
		d.anyIOC(value[:strings.LastIndexByte(value, '/')])
	default:
		d.anyIOC(value)
	}
}
