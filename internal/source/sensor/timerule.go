package sensor

import (
	"cmp"
	"iter"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
)

// time returns the time in the first field of the rule that can be read, or nil. key is the name of the rule. If no
// field can be read, the warning ends with the consequence.
func (r rule) time(record node, d *draft, key, consequence string) *time.Time {
	unreadable, field := "", ""
	for one := &r; one != nil; one = one.Otherwise {
		if one != &r && !d.corrects030() {
			break
		}
		for name, text := range one.timeTexts(record, key) {
			if one.With != nil && d.corrects030() {
				text = strings.Join(append([]string{text}, one.With.values(record)...), " ")
			}
			if at, ok := d.timeInZoneOf(record, *one, name, text); ok {
				return &at
			}
			if unreadable == "" {
				unreadable, field = text, name
			}
		}
	}
	if unreadable != "" {
		d.warn(field, unreadable, consequence)
	}
	return nil
}

// timeTexts returns the name and the value of each field of a rule that has a value. A fixed text has the name key.
func (r rule) timeTexts(record node, key string) iter.Seq2[string, string] {
	return func(yield func(name, text string) bool) {
		if r.Text != "" && !yield(key, r.Text) {
			return
		}
		for _, p := range r.paths() {
			for _, sections := range p.alternatives {
				one := path{alternatives: [][]section{sections}}
				if text := one.value(record); text != "" && !yield(one.name(), text) {
					return
				}
			}
		}
	}
}

// timeInZoneOf is [draft.timeByRule] for the text of a field, with the zone that the record names. It warns if the time
// needs this zone, the zone is unknown, and the user has set none.
func (d *draft) timeInZoneOf(record node, r rule, field, text string) (at time.Time, ok bool) {
	name := ""
	if i := strings.LastIndexByte(text, ' '); field == "syslog_time" && i > 0 && unknownZones[text[i+1:]] {
		text, name = text[:i], text[i+1:]
	}
	if names := r.ZoneFrom.values(record); len(names) > 0 {
		field, name = r.ZoneFrom[0].name(), names[0]
		r.Zone = cmp.Or(zoneByName(name), r.Zone)
	}
	if at, ok = d.timeByRule(r, text); !ok || r.Zone != nil || d.zone != nil {
		return at, ok
	}
	if local, ok := d.timeInZoneOfHeader(record, r, text); ok && !local.Equal(at) && d.corrects040() {
		return local, true
	}
	if name != "" {
		r.Zone = time.FixedZone("", 1)
		if other, ok := d.timeByRule(r, text); ok && !other.Equal(at) {
			d.warn(field, name, "the time counts as UTC, unless you set a time zone")
		}
	}
	return at, true
}

// timeInZoneOfHeader reads a time with the offset in the syslog header. ok is false unless both have the same local
// time, because the header can be that of a relay in another zone.
func (d *draft) timeInZoneOfHeader(record node, r rule, text string) (at time.Time, ok bool) {
	const maxDelay = 7 * time.Minute // zones differ by at least 15 minutes
	sent, err := time.Parse(time.RFC3339, record.text("syslog_time"))
	if err != nil {
		return at, false
	}
	r.Zone = time.FixedZone(sent.Zone())
	at, ok = d.timeByRule(r, text)
	return at, ok && sent.Sub(at).Abs() <= maxDelay
}

var (
	zoneName = regexp.MustCompile(`^[A-Z][a-zA-Z]+(?:/[A-Z][\w+-]+){1,2}$`)
	// loadedZones caches the zones by name, because loading one reads a file.
	loadedZones sync.Map
)

// zoneByName returns a zone such as CET, +0100 or Asia/Tokyo, or nil if it is unknown.
func zoneByName(name string) *time.Location {
	if zone, ok := parseZone(name); ok || !zoneName.MatchString(name) {
		return zone
	}
	cached, _ := loadedZones.Load(name)
	if zone, ok := cached.(*time.Location); ok {
		return zone
	}
	zone, err := time.LoadLocation(name)
	if err != nil {
		return nil
	}
	loadedZones.Store(name, zone)
	return zone
}

// timeByRule returns a time in UTC. It applies the layout and the zone of a rule.
func (d *draft) timeByRule(r rule, text string) (at time.Time, ok bool) {
	if r.Layout != "" {
		zone := r.Zone
		if zone == nil && d.zone != nil && d.corrects() {
			zone = d.zone
		}
		if at, err := time.ParseInLocation(r.Layout, text, cmp.Or(zone, time.UTC)); err == nil {
			return d.time(timestamp(at.Format(time.RFC3339Nano)), time.UTC)
		}
	}
	lacksYear := func(layout string) bool { _, err := time.Parse(layout, text); return err == nil }
	if r.Zone != nil && slices.ContainsFunc(layoutsWithoutYear, lacksYear) && !d.corrects() {
		return d.time(timestamp(text), time.UTC)
	}
	return d.time(timestamp(text), r.Zone)
}
