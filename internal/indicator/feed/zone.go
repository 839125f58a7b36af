package feed

import (
	"regexp"
	"slices"
	"strings"
)

var (
	// zoneRecord matches the lines of a zone that describe the zone itself.
	zoneRecord = regexp.MustCompile(`^\$(TTL|ORIGIN)\s|^(\S+\s+)?(\d+\s+)?(IN\s+)?(SOA|NS)\s+\S+\.(\s|$)`)
	// zoneTimes matches a further line of an SOA record.
	zoneTimes = regexp.MustCompile(`(?i)^[\d(][\d\ssmhdw()]*(;.*)?$|^\)\s*(;.*)?$`)
	// zoneRule matches a rule of a response policy zone. Its groups are the name and the remainder.
	zoneRule = regexp.MustCompile(`^(\S+)(\s+(?:\d+\s+)?(?:IN\s+)?(?:CNAME|A|AAAA)\s+\S.*)$`)
)

// zone reads the names in a response policy zone. The name of a rule is a domain, followed by the name of the zone.
// Both fields are in lower case and end with a dot, or are empty if the file has not stated them.
type zone struct {
	name, origin string
	inSOA        bool // the parenthesis of the SOA record is open
}

// readHeader reports whether a line describes the zone itself, and notes the names in it.
func (z *zone) readHeader(line string) bool {
	if z.inSOA && zoneTimes.MatchString(line) {
		z.inSOA = !strings.Contains(line, ")")
		return true
	}
	if !zoneRecord.MatchString(line) {
		return false
	}
	words := strings.Fields(strings.ToLower(line))
	switch isSOA := slices.Contains(words, "soa"); {
	case words[0] == "$origin":
		z.origin = strings.TrimSuffix(z.absolute(words[1]), ".") + "."
		if z.name == "" && z.origin != "." {
			z.name = z.origin
		}
	case isSOA:
		z.inSOA = strings.Count(line, "(") > strings.Count(line, ")")
		if name := z.absolute(words[0]); strings.HasSuffix(name, ".") && z.name == "" && name != "." {
			z.name = name
		}
	}
	return true
}

// absolute appends the origin to a relative name, if the origin is known.
func (z *zone) absolute(name string) string {
	switch {
	case z.origin == "" || strings.HasSuffix(name, "."):
		return name
	case name == "@":
		return z.origin
	}
	return name + "." + strings.TrimPrefix(z.origin, ".")
}

// withDomain returns a rule with its domain in place of its name, and any other line unchanged. ok is false if the name
// includes that of a zone which the file has not stated.
func (z *zone) withDomain(line string) (_ string, ok bool) {
	if z.name == "" && !strings.Contains(line, "rpz") {
		return line, true
	}
	rule := zoneRule.FindStringSubmatch(line)
	if rule == nil {
		return line, true
	}
	name := z.absolute(strings.ToLower(rule[1]))
	if domain, isInZone := strings.CutSuffix(name, "."+z.name); isInZone && z.name != "" {
		return domain + rule[2], true
	}
	// Lists that people write by hand end plain domains with a dot.
	return line, !strings.HasSuffix(name, ".") || !strings.Contains(name, ".rpz.")
}
