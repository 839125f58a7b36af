package sensor

import (
	"slices"
	"strconv"
	"strings"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// severityWords translates the words of many products.
var severityWords = map[string]federation.Severity{
	"critical": federation.Critical, "fatal": federation.Critical, "emergency": federation.Critical,
	"alert": federation.Critical, "severe": federation.Critical, "very high": federation.Critical,
	"very-high": federation.Critical,
	"high":      federation.High, "error": federation.High, "major": federation.High, "important": federation.High,
	"medium": federation.Medium, "moderate": federation.Medium, "warning": federation.Medium, "warn": federation.Medium,
	"low": federation.Low, "minor": federation.Low, "notice": federation.Low,
	"info": federation.Info, "information": federation.Info, "informational": federation.Info, "debug": federation.Info,
}

// cefLevels contains the lowest number of each severity in CEF, whose numbers range from 0 to 10.
var cefLevels = map[federation.Severity]float64{
	federation.Critical: 9, federation.High: 7, federation.Medium: 4, federation.Low: 0,
}

// setSeverity sets the severity of the alert. It uses medium if the record has no severity or an unknown one, so that a
// person looks at the alert.
func (r rule) setSeverity(record node, d *draft) {
	d.Severity = federation.Medium
	v := r.value(record)
	if v == "" {
		if r.Otherwise != nil {
			r.Otherwise.setSeverity(record, d)
		}
		return
	}
	if s, ok := r.translate(v); ok {
		d.Severity = federation.ParseSeverity(s)
		return
	}
	if s, ok := severityWords[strings.ToLower(v)]; ok {
		d.Severity = s
		return
	}
	n, isNumber := parseNumber(v)
	if isNumber && (len(r.Levels) > 0 || len(r.Values) == 0) && (!strings.Contains(v, ",") || d.corrects()) {
		levels, highest := r.Levels, n
		if len(levels) == 0 {
			levels, highest = cefLevels, 10
		}
		if n >= 0 && n <= highest {
			d.Severity = severityOf(n, levels)
			return
		}
	}
	if r.Otherwise != nil {
		r.Otherwise.setSeverity(record, d)
	} else if !isPlaceholder(v) {
		d.unknownSeverity(r.String(), v)
	}
	d.detail("severity", v)
}

// rateCommandServer makes an alert at least high if a host of the site has contacted a command server. A blocked
// attempt also shows that the host is infected.
func (m *Mapping) rateCommandServer(record node, d *draft) {
	if d.Severity.Rank() < federation.High.Rank() && d.isOwnText(m.Connection.Client.value(record)) &&
		slices.ContainsFunc(m.commandServer, func(c condition) bool { return c.holds(record) }) && d.corrects050() {
		d.Severity = federation.High
	}
}

// unknownSeverity sets the severity of a record that has none or an invalid one, so that a person looks at the alert.
func (d *draft) unknownSeverity(field, value string) {
	d.Severity = federation.Medium
	d.warn(field, value, "the alert has the severity medium")
}

func severityOf(n float64, levels map[federation.Severity]float64) federation.Severity {
	for _, s := range federation.Severities() {
		if lowest, ok := levels[s]; ok && n >= lowest {
			return s
		}
	}
	return federation.Info
}

func (r rule) severityNote() string {
	if r.Note != "" {
		return r.Note
	}
	if len(r.From) == 0 {
		return "medium"
	}
	var parts []string
	for _, s := range federation.Severities() {
		var from []string
		for value, severity := range r.Values {
			if strings.EqualFold(severity, string(s)) {
				from = append(from, value)
			}
		}
		if lowest, ok := r.Levels[s]; ok {
			from = append(from, "from "+strconv.FormatFloat(lowest, 'g', -1, 64))
		}
		if slices.Sort(from); len(from) > 0 {
			parts = append(parts, strings.Join(from, ", ")+": "+string(s))
		}
	}
	return strings.Join(parts, "; ")
}
