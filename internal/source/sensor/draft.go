package sensor

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/auroramesh/auroramesh/internal/sharing/label"
	"github.com/auroramesh/auroramesh/internal/source/home"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// mapping copies fields of a record of type T to a field of the alert. Its three texts are a row in the documentation
// of the format.
type mapping[T any] struct {
	from, to, note string
	apply          func(*T, *draft)
}

func applyAll[T any](mappings []mapping[T], record *T, d *draft) {
	for _, m := range mappings {
		m.apply(record, d)
		if d.trace != nil {
			d.trace(m.from)
		}
	}
}

// draft collects the fields of an alert.
type draft struct {
	federation.NewAlert
	home        home.Site           // the public networks and the domains of the site
	zone        *time.Location      // of times without one, or nil for UTC
	own         map[netip.Addr]bool // the addresses of the site's hosts in the record
	ignored     []netip.Addr        // of proxies, resolvers and NAT
	webProxy    string              // the address of an own server that only stands for the requested site
	behindProxy string              // the name of that site
	proxies     []string            // own addresses that may stand for other hosts; they become assets
	guessed     []string            // names that are assets only because of the address of their host
	innerTitles []string            // the products and the titles of the records inside this one
	candidates  int                 // the number of values that were read as IOCs, assets or techniques
	details     []string            // texts that are added to the description
	err         error               // the first invalid field
	warnings    []string            // about fields that could not be read
	reason      string              // why the record is not an alert; empty if its kind is never an alert
	markings    label.Markings      // further markings that the user or the source has defined
	unresolved  string              // the first marking that is no known label
	isExport    bool                // a site has exported the record, so its IOCs and assets are exact
	isFormer    bool                // the record is read as in version 0.2.0
	isCorrected bool                // version 0.2.0 reads the record in another way
	version     version             // whose rules apply
	// These are set if version 0.3.0, 0.4.0, 0.5.0 or 0.6.0 reads the record in another way.
	isCorrected030, isCorrected040, isCorrected050, isCorrected060 bool
	// trace is called after each [mapping] with the fields that it reads. It can be nil.
	trace func(from string)
}

// reject sets the error for an invalid field. An empty value means that the field is missing.
func (d *draft) reject(field, value, allowed string) {
	if d.err == nil {
		var wrong fault.Fields
		wrong.Add(field, value, allowed)
		d.err = wrong.Err(invalidRecord)
	}
}

// warn notes a field that could not be read, and what the alert has instead.
func (d *draft) warn(field, value, instead string) {
	if value = oneLine(value, maxNames); value != "" {
		field += " " + strconv.Quote(value)
	}
	d.warnings = append(d.warnings, "cannot read "+field+": "+instead)
}

// countCandidate counts a value that may be an IOC, an asset or a technique. If the record has too many of them, it
// sets the error and returns false.
func (d *draft) countCandidate() bool {
	if d.candidates++; d.candidates > maxCandidates && d.err == nil {
		d.err = exceeded(maxCandidates, "IOCs, assets and techniques")
	}
	return d.candidates <= maxCandidates
}

// finish returns the alert with all texts and lists within their limits, but without its raw log.
func (d *draft) finish() federation.NewAlert {
	n := d.NewAlert
	n.Incident = n.Incident && n.ExternalID != "" && !d.isExport && !d.isFormer
	if n.ExternalID == "" {
		n.ChangedAt = nil
	}
	n.Title = oneLine(n.Title, federation.MaxTitle)
	n.Source = oneLine(n.Source, federation.MaxSource)
	proxies := d.addedProxies()
	n.Description = d.description(proxies)
	n.AffectedAssets = append(n.AffectedAssets, proxies...)
	if d.version == current {
		n.Inner.Title = oneLine(strings.Join(d.innerTitles, ", "), federation.MaxInnerTitle)
	}
	slices.Sort(n.AffectedAssets)
	n.AffectedAssets = first(slices.Compact(n.AffectedAssets), federation.MaxAssets)
	isAsset := map[string]bool{}
	for _, a := range d.AffectedAssets {
		isAsset[strings.ToLower(a)] = true
	}
	n.IOCs.Items = slices.DeleteFunc(n.IOCs.Items, func(i federation.IOC) bool { // the name of an asset is no IOC
		return !d.isExport && (isAsset[strings.ToLower(i.Value)] || d.home.HasNameOf(i) && d.corrects())
	})
	n.IOCs.Items = first(federation.CanonicalIOCs(n.IOCs.Items), federation.MaxIOCs)
	slices.Sort(n.MitreTechniques)
	n.MitreTechniques = first(slices.Compact(n.MitreTechniques), federation.MaxTechniques)
	return n
}

// description returns the description with its details. If it is too long, the marks of proxies and the inner titles
// stay, because the site depends on them.
func (d *draft) description(proxies []string) string {
	var last []string
	for _, address := range proxies {
		last = append(last, federation.PossibleProxy+address)
	}
	last = append(last, d.innerTitles...)
	text := truncate(d.Description, federation.MaxDescription)
	details := oneLine(strings.Join(slices.Concat(d.details, last), ", "), federation.MaxDescription)
	if text != "" && details != "" {
		text += "\n"
	}
	text += details
	if len(last) == 0 || utf8.RuneCountInString(text) < federation.MaxDescription || !d.corrects060() {
		return truncate(text, federation.MaxDescription)
	}
	end := "\n" + oneLine(strings.Join(last, ", "), 2*federation.MaxInnerTitle)
	return truncate(text, federation.MaxDescription-utf8.RuneCountInString(end)) + end
}

// rawLog returns the raw log of a record: its original text raw, or its compact JSON if raw is nil.
func (r *record) rawLog(raw []byte, v version) federation.RawLog {
	if raw == nil {
		raw = r.data
	}
	raw = asUTF8(raw, v)
	var compact bytes.Buffer
	if json.Compact(&compact, raw) == nil {
		raw = compact.Bytes()
	}
	return rawLog(string(raw))
}

// rawLog returns a record within the limit of a raw log. If the record is too long, it is truncated, and a note with
// its original length is added.
func rawLog(s string) federation.RawLog {
	s = strings.ReplaceAll(strings.ToValidUTF8(s, "\uFFFD"), "\x00", "\uFFFD")
	size := utf8.RuneCountInString(s)
	if size <= federation.MaxRawLog {
		return federation.RawLog(s)
	}
	mark := fmt.Sprintf("… [cut: the record has %d characters]", size)
	return federation.RawLog(prefix(s, federation.MaxRawLog-utf8.RuneCountInString(mark)) + mark)
}

// setExternalID joins the parts to the ID that the sensor gave the record. If a part is missing, the record has no ID.
func (d *draft) setExternalID(parts ...string) {
	for i, p := range parts {
		if parts[i] = strings.TrimSpace(p); parts[i] == "" {
			return
		}
	}
	id := oneLine(strings.Join(parts, "/"), 1<<20)
	if utf8.RuneCountInString(id) > federation.MaxExternalID {
		sum := sha256.Sum256([]byte(id))
		id = hex.EncodeToString(sum[:])
	}
	d.ExternalID = id
}

// detail adds "name value" to the description unless the value is empty or 0.
func (d *draft) detail(name string, value any) {
	if s := fmt.Sprint(value); s != "" && s != "0" {
		d.details = append(d.details, name+" "+s)
	}
}

// ioc adds an IOC if the value matches its type.
func (d *draft) ioc(kind federation.IOCType, value string) {
	if !d.isFormer {
		if value != "" && d.countCandidate() {
			d.IOCs.Add(string(kind), value)
		}
	} else if i, ok := d.readIOC(kind, value); ok {
		d.IOCs.Items = append(d.IOCs.Items, i)
	}
}

// readIOC is [federation.ReadIOC] within the limit of candidates.
func (d *draft) readIOC(kind federation.IOCType, value string) (i federation.IOC, ok bool) {
	if value == "" || !d.countCandidate() {
		return i, false
	}
	return federation.ReadIOC(string(kind), value)
}

func (d *draft) asset(name string) {
	if !d.isExport && isPlaceholder(name) && d.corrects() {
		return
	}
	if name = oneLine(name, federation.MaxAsset); name != "" && d.countCandidate() {
		d.AffectedAssets = append(d.AffectedAssets, name)
	}
}

var techniquePattern = regexp.MustCompile(`^T[0-9]{4}(\.[0-9]{3})?$`)

// technique adds the ID of an ATT&CK technique and ignores other values. Suricata rules write T1071_001 for T1071.001.
func (d *draft) technique(id string) {
	id = strings.ReplaceAll(strings.ToUpper(strings.TrimSpace(id)), "_", ".")
	if techniquePattern.MatchString(id) && d.countCandidate() {
		d.MitreTechniques = append(d.MitreTechniques, id)
	}
}

// observed sets the time of the record. An empty value means that the record has no time. If the time cannot
// be read, the alert gets the time of its arrival.
func (d *draft) observed(field string, value timestamp) {
	if value == "" {
		return
	}
	t, ok := d.time(value, nil)
	if !ok {
		d.warn(field, string(value), "the alert has the time of its arrival")
		return
	}
	d.ObservedAt = &t
}

// time returns a time in UTC. A time without a zone is in the given zone, or else in that of the options.
func (d *draft) time(value timestamp, zone *time.Location) (at time.Time, ok bool) {
	if zone == nil && d.zone != nil && d.corrects() {
		zone = d.zone
	}
	zone = cmp.Or(zone, time.UTC)
	if at, ok := spreadsheetTime(string(value), zone); ok && d.corrects() {
		return at, true
	}
	if at, ok = value.timeIn(zone); !ok {
		at, ok = exportedTime(string(value), zone)
		ok = ok && d.corrects030()
	} else if isInNextYear(string(value)) && !d.corrects040() {
		at = at.AddDate(-1, 0, 0)
	}
	return at, ok && at.Year() >= 1970 && at.Year() <= 9999
}

// oneLine returns s with single spaces in place of control characters and white space, and at most limit characters.
func oneLine(s string, limit int) string {
	var line strings.Builder
	isBreak := func(r rune) bool { return unicode.IsControl(r) || unicode.IsSpace(r) }
	for word := range strings.FieldsFuncSeq(strings.ToValidUTF8(s, "\uFFFD"), isBreak) {
		if line.Len() > utf8.UTFMax*limit {
			break
		}
		if line.Len() > 0 {
			line.WriteByte(' ')
		}
		line.WriteString(prefix(word, limit+1))
	}
	return truncate(line.String(), limit)
}

// truncate returns at most limit characters of s. An ellipsis replaces the rest.
func truncate(s string, limit int) string {
	s = strings.ReplaceAll(strings.ToValidUTF8(s, "\uFFFD"), "\x00", "\uFFFD")
	if utf8.RuneCountInString(s) <= limit {
		return s
	}
	return prefix(s, limit-1) + "…"
}

// prefix returns the first n characters of s.
func prefix(s string, n int) string {
	for i := range s {
		if n--; n < 0 {
			return s[:i]
		}
	}
	return s
}

func first[T any](s []T, n int) []T { return s[:min(n, len(s))] }
