package feed

import (
	"bytes"
	"encoding/csv"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/auroramesh/auroramesh/internal/rules/label"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Names of the columns that readCSV recognises, in lower case and with underscores for spaces.
var (
	valueColumns = []string{
		"value", "indicator", "ioc", "ioc_value", "indicator_value", "indicatorvalue", "data", "observable",
	}
	typeColumns   = []string{"type", "indicator_type", "indicatortype", "ioc_type", "entity_type"}
	reasonColumns = []string{"reason", "comment", "description", "threat", "notes", "note", "meta.desc"}
	labelColumns  = []string{"tlp", "tlp_level", "tlp_marking", "marking", "markings", "traffic_light_protocol"}
	tagColumns    = []string{"tags", "tag", "labels", "attribute_tag", "event_tag"}
	untilColumn   = regexp.MustCompile(`^(until|end[_-]?(date|time)|valid[_-]?(until|to)|expir(es?|y|ation))` + timeSuffix + `*$`)
	dateColumn    = regexp.MustCompile(`^(date|(first|last)_?(seen|online)|added|created|modified|updated|timestamp)`)
)

// timeSuffix matches a word that can end the name of a column with times, as in "ExpirationDateTime [UTC]".
const timeSuffix = `(?:[_-]?(?:at|on|date|time|timestamp|[\[(]?utc[\])]?))`

// zeekHeader precedes the names of the columns in a file of Zeek.
const zeekHeader = "#fields"

// sampleRows is the number of rows from which the layout of a table is recognised.
const sampleRows = 200

// row is a record of a CSV file.
type row struct {
	line  int
	cells []string
}

func (r row) cell(column int) string {
	if column < 0 || column >= len(r.cells) {
		return ""
	}
	return strings.TrimSpace(r.cells[column])
}

func (r row) isComment() bool { return commentStart.MatchString(r.cell(0)) }

func (r row) hasValue() bool {
	return slices.ContainsFunc(r.cells, func(cell string) bool { return scanText(strings.TrimSpace(cell)).isFirst })
}

// names returns the cells as names of columns.
func (r row) names() (names []string) {
	for _, cell := range r.cells {
		names = append(names, columnName(cell))
	}
	return names
}

func columnName(text string) string {
	return strings.ReplaceAll(strings.ToLower(strings.Trim(text, "#; \t\"")), " ", "_")
}

// isHeader reports whether the row has no value, and a name that stands for values, types or labels.
func (r row) isHeader() bool {
	if _, _, isRange := rangeColumns(r.names()); isRange {
		return true
	}
	return !r.hasValue() && slices.ContainsFunc(r.names(), func(name string) bool {
		kind := kindOf(name)
		return slices.Contains(slices.Concat(valueColumns, typeColumns, labelColumns, tagColumns), name) ||
			kind != "" && kind != contextKind && kind != foreignKind && strings.Count(name, "_") < 3
	})
}

// namesColumn reports whether the row has the exact name of the column with the values or the labels, and does not
// begin with a value.
func (r row) namesColumn() bool {
	return slices.ContainsFunc(r.names(), func(name string) bool { return name == "value" || name == "tlp" }) &&
		!scanText(r.cell(0)).isFirst
}

// readRows returns up to limit records of a CSV file, without empty ones. It accepts stray quotes.
func readRows(data []byte, delimiter rune, limit int) (rows []row) {
	reader := func(data []byte) *csv.Reader {
		r := csv.NewReader(bytes.NewReader(data))
		r.Comma, r.FieldsPerRecord, r.TrimLeadingSpace = delimiter, -1, delimiter != '\t'
		return r
	}
	for line := 1; len(data) > 0 && len(rows) < limit; {
		length := bytes.IndexByte(data, '\n') + 1
		if length == 0 {
			length = len(data)
		}
		// A record continues on the next line only if its quotes are correct. Otherwise it would hide the rows after it.
		var cells []string
		if bytes.Count(data[:length], []byte(`"`))%2 == 1 {
			r := reader(data)
			if all, err := r.Read(); err == nil {
				cells, length = all, int(r.InputOffset())
			}
		}
		if text := bytes.TrimRight(data[:length], " \r\n"); cells == nil && bytes.IndexByte(text, '"') < 0 {
			cells = strings.Split(string(text), string(delimiter))
		} else if cells == nil {
			r := reader(text)
			r.LazyQuotes = true
			cells, _ = r.Read() // with lazy quotes, every line is valid
		}
		if strings.TrimSpace(strings.Join(cells, "")) != "" {
			rows = append(rows, row{line, cells})
		}
		line, data = line+bytes.Count(data[:length], []byte("\n")), data[length:]
	}
	return rows
}

// splitHeader returns the names of the columns, and the other rows without comments. The names are in a row before the
// first value, or else in the last comment before it.
func splitHeader(rows []row) (names []string, body []row) {
	header := -1
	for i, r := range rows[:min(len(rows), sampleRows)] {
		if r.cell(0) == zeekHeader {
			header = i
			break
		}
		if r.isComment() {
			if len(r.cells) > 1 && !r.hasValue() && (header < 0 || r.isHeader() || !rows[header].isHeader()) {
				header = i
			}
			continue
		}
		if r.namesColumn() { // even if a comment resembles a header, or the name of a column resembles a domain
			header = i
			break
		}
		if _, _, isValue := federation.ReadIndicator("", r.cell(0)); isValue { // such as a CVE number or a path
			break
		}
		if r.hasValue() || header >= 0 && rows[header].isHeader() && len(rows[header].cells) == len(r.cells) {
			break
		}
		if header < 0 || r.isHeader() {
			header = i
		}
		if r.isHeader() && (i+1 == len(rows) || len(r.cells) > 1 || len(rows[i+1].cells) == 1) {
			break
		}
	}
	for i, r := range rows {
		if i == header {
			if names = r.names(); r.cell(0) == zeekHeader {
				names = names[1:]
			}
		} else if !r.isComment() {
			body = append(body, r)
		}
	}
	return names, body
}

// adBlockRule matches a line whose bars are no delimiters.
var adBlockRule = regexp.MustCompile(`(?m)^(@@)?\|\|[^|\s]+\^`)

// findDelimiter returns the delimiter that gives the most rows the same number of cells. isTable reports whether the
// data are a table rather than a text with notes after its values.
func findDelimiter(data []byte) (delimiter rune, isTable bool) {
	delimiter = ','
	best := 0
	for _, d := range ",;\t|" {
		if d == '|' && adBlockRule.Match(data[:min(len(data), sniffLength)]) {
			continue
		}
		names, body := splitHeader(readRows(data, d, sampleRows))
		counts, split, leading := map[int]int{len(names): 1}, 0, 0
		for _, r := range body {
			if counts[len(r.cells)]++; len(r.cells) > 1 {
				split++
			}
			if scanText(r.cell(0)).isFirst || r.cell(0) == "" {
				leading++
			}
		}
		same := 0
		for cells, n := range counts {
			if cells > 1 {
				same = max(same, n)
			}
		}
		hasHeader := len(names) > 1 && row{cells: names}.isHeader()
		score := same
		if hasHeader && 2*split > len(body) {
			score += sampleRows
		}
		if score > best {
			delimiter, best = d, score
			isTable = hasHeader && (2*split > len(body) || len(body) == 0) ||
				same > 1 && 10*same >= 9*len(body) && 2*leading < len(body)
		}
	}
	return delimiter, isTable
}

// table is a CSV file. Its numbers are indexes of columns, or -1.
type table struct {
	names                      []string
	rows                       []row
	kind, reason, until, toIDs int
	action                     int // see [table.logAction]
	values                     []int
	kinds                      map[string]string // caches [kindOf]
}

// column returns the first of the columns with the given names that exists.
func (t *table) column(names ...string) int {
	for _, name := range names {
		if i := slices.Index(t.names, name); i >= 0 {
			return i
		}
	}
	return -1
}

func (t *table) name(column int) string { return row{cells: t.names}.cell(column) }

func (t *table) kindOf(name string) string {
	kind, ok := t.kinds[name]
	if !ok {
		kind = kindOf(name)
		t.kinds[name] = kind
	}
	return kind
}

// kindAt returns the type of a cell, as its row or its column states it.
func (t *table) kindAt(r row, column int) string {
	kind := t.kindOf(r.cell(t.kind))
	if named := t.kindOf(t.name(column)); kind == "" || len(t.values) > 1 && !t.isMain(column) {
		if kind = named; kind == contextKind || kind == foreignKind { // --column has chosen it
			kind = ""
		}
	}
	if kind == anyKind {
		return ""
	}
	return kind
}

func (t *table) isMain(column int) bool { return slices.Contains(valueColumns, t.name(column)) }

// columnContent counts the cells of a column in a sample of the rows.
type columnContent struct {
	filled, typeNames int
	values            int // cells that begin with a value with a fixed form
	marked            int // of these, hashes and defanged values
	contacts          int // cells with a mailbox such as abuse@
	names             int // cells with another value, such as a path
}

func (c columnContent) hasContacts() bool { return 2*c.contacts > c.filled }

// contents returns the content of each column. The sample has the first filled cells, so it finds a sparse column.
func (t *table) contents() (all []columnContent) {
	for _, r := range t.rows {
		for i := range r.cells {
			if i == len(all) {
				all = append(all, columnContent{})
			}
			c, text := &all[i], r.cell(i)
			if c.filled == sampleRows || text == "" || text == "-" || strings.EqualFold(text, "n/a") {
				continue
			}
			if c.filled++; roleAddress.MatchString(text) {
				c.contacts++
			}
			if s := scanText(text); s.isFirst {
				if c.values++; s.values[0].isHash() || s.values[0].isDefanged {
					c.marked++
				}
			} else if _, ok := readName(text); ok {
				c.names++
			} else if t.kindOf(text) != "" {
				c.typeNames++
			}
		}
	}
	return all
}

// chooseValues returns the columns with indicators. A column with a name such as "value" excludes the others, except
// for those with hashes or defanged values. Otherwise all columns count that are named after a type. If no name helps,
// the column with the most values counts.
func (t *table) chooseValues(contents []columnContent) []int {
	var main, typed, marked, fullest []int
	most := 0
	for i, c := range contents {
		kind := t.kindOf(t.name(i))
		switch {
		case i == t.kind:
			continue
		case t.isMain(i) && (c.values+c.names > 0 || t.kind >= 0 && c.filled > 0):
			main = append(main, i)
		case kind == contextKind || kind == foreignKind || c.hasContacts() && len(contents) > 1:
			continue
		case kind != "" && kind != fileKind && c.values > 0 && (2*c.values >= c.filled || kind == anyKind):
			typed = append(typed, i)
		}
		if 2*c.marked > c.filled {
			marked = append(marked, i)
		}
		if n := sampleRows*c.values + c.names; n > most {
			fullest, most = []int{i}, n
		}
	}
	named := []int{t.column(valueColumns...)}
	for _, chosen := range [][]int{main, typed, fullest, named} {
		if len(chosen) > 0 && chosen[0] >= 0 {
			return slices.Compact(slices.Sorted(slices.Values(slices.Concat(chosen, marked))))
		}
	}
	return nil
}

// readCSV reads a table.
func (s Source) readCSV(data []byte, delimiter rune) (List, error) {
	rows := readRows(data, delimiter, len(data))
	names, body := splitHeader(rows)
	tlp := label.InText(strings.ReplaceAll(strings.Join(names, " "), "_", " "))
	for _, r := range rows {
		if r.isComment() {
			tlp = label.Strictest(tlp, label.InText(strings.Join(r.cells, " ")))
		}
	}
	return s.readTable(names, body, tlp)
}

// readTable reads the rows of a table whose values have at least the given label, which may be empty.
func (s Source) readTable(names []string, rows []row, tlp federation.TLP) (List, error) {
	if len(rows) == 0 {
		return List{}, nil
	}
	t := table{names: names, rows: rows, kinds: map[string]string{}}
	if s.Column == "" {
		t.joinNetworks()
	}
	t.kind, t.reason = t.column(typeColumns...), t.column(reasonColumns...)
	t.until, t.toIDs = slices.IndexFunc(t.names, untilColumn.MatchString), t.column("to_ids")
	t.action = t.logAction()
	contents := t.contents()
	for i, c := range contents {
		isNamedOtherwise := t.name(i) != "" && !t.isMain(i) && t.kindOf(t.name(i)) != anyKind &&
			!strings.Contains(t.name(i), "type")
		if t.kind < 0 && len(contents) > 1 && 2*c.typeNames > c.filled && (i == 0 || !isNamedOtherwise) {
			t.kind = i
		}
	}
	if n, err := strconv.Atoi(s.Column); err == nil && n >= 1 {
		t.values = []int{n - 1}
	} else if i := t.column(columnName(s.Column)); s.Column != "" && i >= 0 {
		t.values = []int{i}
	} else if s.Column == "" {
		t.values = t.chooseValues(contents)
	}
	if len(t.values) == 0 {
		return List{}, fault.New(fault.Invalid,
			"no column has the values: choose one of the columns %.300q with --column, or its number",
			s.secretHider().Replace(strings.Join(t.names, ", ")))
	}
	var list List
	for i, c := range contents {
		if !slices.Contains(t.values, i) && 2*c.values > c.filled {
			number := strconv.Itoa(i + 1)
			what := "a further column with values (--column " + number + " imports it)"
			if c.hasContacts() {
				what = "a column with " + contactValues
			}
			list.omit(strings.TrimSpace("column "+number+" "+t.name(i)), what)
		}
	}
	for _, r := range t.rows {
		if !r.ownsLabel(&t) {
			tlp = label.Strictest(tlp, label.InText(strings.Join(r.cells, " ")))
		}
		list.addRow(s, &t, r)
	}
	for i := range list.Items {
		list.Items[i].TLP = label.Strictest(list.Items[i].TLP, tlp)
	}
	return list, nil
}

// ownsLabel reports whether a label in the row belongs to this row. The label in a title or a description
// belongs to the whole table.
func (r row) ownsLabel(t *table) bool {
	isTitle := strings.TrimSpace(strings.Join(r.cells[1:], "")) == "" && label.InText(r.cell(0)) != "" && !r.hasValue()
	return !isTitle && t.kindOf(r.cell(t.kind)) != contextKind
}

func (l *List) addRow(s Source, t *table, r row) {
	e := entry{where: "line " + strconv.Itoa(r.line)}
	if t.kindOf(r.cell(t.kind)) == contextKind {
		l.omit(e.where, "rows with a description or a reference")
		return
	}
	if t.toIDs >= 0 && !mispText(r.cell(t.toIDs)).isSet() && !s.AllAttributes {
		l.skip(e.where, withoutToIDs)
		return
	}
	if why := t.exclusion(s, r); why != "" {
		l.skipEnded(e.where, why)
		return
	}
	if until := r.cell(t.until); !hasNoEnd(until) {
		var ok bool
		if e.Until, ok = parseEnd(until); !ok {
			l.reject(e.where, until, "not a date such as 2027-01-31")
			for _, column := range t.values {
				l.keep(readCell(t.kindAt(r, column), r.cell(column)))
			}
			return
		}
		if !e.Until.After(s.Now) {
			l.skipEnded(e.where, endedValues)
			return
		}
	}
	e.Reason = shorten(r.cell(t.reason))
	e.TLP = label.Strictest(l.labelOf(labelsInRow(t.names, r.cells, s.knownMarkings())),
		label.InText(strings.Join(r.cells, ",")))
	for i, name := range t.names {
		if at := timeOf(r.cell(i)); at.After(e.changed) && dateColumn.MatchString(name) {
			e.changed = at
		}
	}
	items, skipped, isEmpty := len(l.Items), l.Skipped, true
	for _, column := range t.values {
		switch text, kind := r.cell(column), t.kindAt(r, column); {
		case text == "" || text == "-" || strings.EqualFold(text, "n/a"):
			continue
		case len(t.values) > 1 && !t.isMain(column) && roleAddress.MatchString(text):
			l.skip(e.where, contactValues)
		case kind == foreignKind:
			l.reject(e.where, text, unknownType)
		default:
			l.addCell(s, e, kind, text)
		}
		isEmpty = false
	}
	if isEmpty {
		l.reject(e.where, strings.Join(r.cells, ","), "a row without a value")
	}
	if len(l.Items) == items && l.Skipped == skipped && len(t.names) > 0 && len(r.cells) != len(t.names) {
		for i := range r.cells { // its cells may have moved
			if found := scanText(r.cell(i)); found.isFirst && t.kindAt(r, i) != foreignKind {
				l.keep(found.values)
			}
		}
	}
}

// labelsInRow returns the labels in all columns of a row that contain labels or tags.
func labelsInRow(names, row []string, markings label.Markings) (found label.Found) {
	for i, name := range names[:min(len(names), len(row))] {
		kind := label.FieldOf(name)
		switch {
		case slices.Contains(labelColumns, name):
			kind = label.Level
		case strings.HasSuffix(name, "classification") && kind == label.Tags: // it only restricts, like any other cell
			continue
		case strings.HasSuffix(name, "distribution") && slices.Contains(names, "to_ids"): // an export of MISP
			found.AddDistribution(strings.TrimSpace(row[i]))
		}
		if kind == label.Other {
			continue
		}
		for text := range label.Split(row[i]) {
			found.Add(kind, text, markings)
		}
	}
	return found
}
