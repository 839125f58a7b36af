// Package alertcsv writes alerts as CSV for spreadsheets.
//
// The format follows RFC 4180. It starts with a byte order mark, because without one Excel does not recognise UTF-8 and
// shows wrong accents. LibreOffice and common CSV libraries skip the mark.
package alertcsv

import (
	"encoding/csv"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// column is a column of the table.
type column struct {
	name string
	cell func(federation.Alert) string
}

var columns = []column{
	{"received_utc", func(a federation.Alert) string { return moment(&a.CreatedAt) }},
	{"severity", func(a federation.Alert) string { return string(a.Severity) }},
	{"status", func(a federation.Alert) string { return string(a.Status) }},
	{"title", func(a federation.Alert) string { return Text(a.Title) }},
	{"site", nil}, // see [Writer.Write]
	{"source", func(a federation.Alert) string { return Text(a.Sensor()) }},
	{"owner", func(a federation.Alert) string {
		return join(a.Owners, func(o federation.Owner) string { return o.Person })
	}},
	{"assets", func(a federation.Alert) string { return join(a.AffectedAssets, func(s string) string { return s }) }},
	{"assets_total", func(a federation.Alert) string { return strconv.Itoa(a.AssetsTotal) }},
	{"iocs", func(a federation.Alert) string { return join(a.IOCs, func(i federation.IOC) string { return i.Value }) }},
	{"techniques", func(a federation.Alert) string { return join(a.MitreTechniques, func(s string) string { return s }) }},
	{"tlp", func(a federation.Alert) string { return string(a.TLP) }},
	{"records", func(a federation.Alert) string { return strconv.Itoa(a.Occurrences) }},
	{"first_seen_utc", func(a federation.Alert) string { return moment(a.FirstSeenAt) }},
	{"last_seen_utc", func(a federation.Alert) string { return moment(a.LastSeenAt) }},
	{"closed_utc", func(a federation.Alert) string { return moment(a.ClosedAt) }},
	{"description", func(a federation.Alert) string { return Text(a.Description) }},
	{"id", func(a federation.Alert) string { return Text(a.ID) }},
}

// Writer writes a table with one row per alert.
type Writer struct {
	csv     *csv.Writer
	own     string
	columns []column
}

// NewWriter returns a writer and writes the names of the columns to w. The parameter own is the name of the site that
// exports the alerts. The table ends with columns for the results of own functions: verdicts, and field.NAME for each
// field.
func NewWriter(w io.Writer, own string, results federation.ResultColumns) (*Writer, error) {
	if _, err := io.WriteString(w, "\uFEFF"); err != nil {
		return nil, fmt.Errorf("writing CSV: %w", err)
	}
	all := slices.Clone(columns)
	if results.Verdicts {
		all = append(all, column{"verdicts", func(a federation.Alert) string {
			return join(federation.WorstFirst(a.Verdicts), func(v federation.Verdict) string {
				return string(v.Level) + ": " + v.Value
			})
		}})
	}
	for _, name := range results.Fields {
		all = append(all, column{"field." + name, func(a federation.Alert) string { return Text(a.Fields[name]) }})
	}
	t := &Writer{csv.NewWriter(w), own, all}
	t.csv.UseCRLF = true
	return t, t.write(func(c column) string { return c.name })
}

// Write writes the row of an alert.
func (t *Writer) Write(a federation.Alert) error {
	return t.write(func(c column) string {
		switch {
		case c.cell != nil:
			return c.cell(a)
		case a.Origin != nil:
			return Text(a.Origin.SiteName)
		}
		return Text(t.own)
	})
}

func (t *Writer) write(cell func(column) string) error {
	row := make([]string, len(t.columns))
	for i, c := range t.columns {
		row[i] = cell(c)
	}
	if err := t.csv.Write(row); err != nil {
		return fmt.Errorf("writing CSV: %w", err)
	}
	return nil
}

// Flush writes all buffered rows.
func (t *Writer) Flush() error {
	t.csv.Flush()
	return t.csv.Error()
}

// moment returns a time in a form that spreadsheets recognise.
func moment(t *time.Time) string {
	if t == nil {
		return ""
	}
	return t.UTC().Format(time.DateTime)
}

// join returns the texts of a list in one cell.
func join[T any](items []T, text func(T) string) string {
	texts := make([]string, len(items))
	for i, item := range items {
		texts[i] = text(item)
	}
	return Text(strings.Join(texts, "; "))
}

const (
	formulaSigns = "=+-@＝＋－＠" // a cell that starts with one of them is a formula
	separators   = "\t\n,;|"
)

// Text returns a foreign text as the content of a cell that no spreadsheet runs as a formula. It writes an apostrophe
// before each character that could start a formula: at the start of the text and, because a program may split the text
// into cells, after each line break and separator.
func Text(s string) string {
	s = strings.ReplaceAll(strings.ReplaceAll(s, "\r\n", "\n"), "\r", "\n")
	if !strings.ContainsAny(s, formulaSigns+"\t\n") {
		return s
	}
	var b strings.Builder
	start := true // a new cell may start here
	for i, r := range s {
		isSeparator := strings.ContainsRune(separators, r)
		if start && strings.ContainsRune(formulaSigns, r) || i == 0 && unicode.IsControl(r) {
			b.WriteByte('\'')
		}
		b.WriteRune(r)
		start = isSeparator || start && (r == '"' || unicode.IsSpace(r) || unicode.Is(unicode.Cf, r))
	}
	return b.String()
}
