package feed

import (
	"bytes"
	"encoding/csv"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/auroramesh/auroramesh/internal/sharing/label"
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

// readRows returns up to limit records of a CSV file from the given line, without empty ones. It accepts stray quotes.
// It begins no record in the last reserve bytes.
func readRows(data []byte, delimiter rune, line, limit, reserve int) (rows []row, unread []byte) {
	reader := func(data []byte) *csv.Reader {
		r := csv.NewReader(bytes.NewReader(data))
		r.Comma, r.FieldsPerRecord, r.TrimLeadingSpace = delimiter, -1, delimiter != '\t'
		return r
	}
	for len(data) > reserve && len(rows) < limit {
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
	return rows, data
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

// findDelimiter returns the delimiter that gives the most rows the same number of cells. isTable reports whether the
// data are a table rather than a text with notes after its values.
func findDelimiter(data []byte) (delimiter rune, isTable bool) {
	delimiter = ','
	best := 0
	for _, d := range ",;\t|" {
		if d == '|' && adBlockRule.Match(data) {
			continue
		}
		rows, _ := readRows(data, d, 1, sampleRows, 0)
		names, body := splitHeader(rows)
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
		score := 2 * same
		if split > 0 && split == len(body) {
			score++
		}
		if hasHeader && 2*split > len(body) {
			score += 2 * sampleRows
		}
		if score > best {
			delimiter, best = d, score
			isTable = hasHeader && (2*split > len(body) || len(body) == 0) ||
				same > 1 && 10*same >= 9*len(body) && 2*leading < len(body) ||
				same > 1 && 2*same > len(body) && split == len(body) && leading == 0 // a cell can contain the delimiter
		}
	}
	return delimiter, isTable
}

// table is a CSV file. Its numbers are indexes of columns, or -1.
type table struct {
	names                      []string
	rows                       []row // of the present block
	kind, reason, until, toIDs int
	action                     int // see [table.logAction]
	values                     []int
	kinds                      map[string]string // caches [kindOf]
	contents                   []columnContent
	dayOrder                   dayOrder // of the column until

	source Source
	list   List
	tlp    federation.TLP // applies to all values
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

// readCSV reads a table.
func (s Source) readCSV(c *content, delimiter rune) (List, error) {
	t := s.newTable()
	var names []string
	err := c.eachBlock(func(lines []byte, first int) ([]byte, error) {
		for line := range bytes.Lines(lines) {
			if bytes.Count(line, []byte(string(delimiter))) >= maxColumns {
				return nil, s.exceeds(maxColumns, "columns")
			}
		}
		reserve := blockSize / 4 // for a record with several lines
		if c.hasEnded {
			reserve = 0
		}
		rows, unread := readRows(lines, delimiter, first, len(lines), reserve)
		for _, r := range rows {
			if r.isComment() {
				t.tlp = label.Strictest(t.tlp, label.InText(strings.Join(r.cells, " ")))
			}
		}
		if first == 1 {
			names, rows = splitHeader(rows)
			t.tlp = label.Strictest(t.tlp, label.InText(strings.ReplaceAll(strings.Join(names, " "), "_", " ")))
		}
		return unread, t.add(names, slices.DeleteFunc(rows, row.isComment))
	})
	return t.finish(), err
}

func (s Source) newTable() *table { return &table{source: s, action: -1} }

// add reads a block of rows.
func (t *table) add(names []string, rows []row) error {
	if len(rows) == 0 {
		return nil
	}
	t.names, t.rows, t.kinds = slices.Clone(names), rows, map[string]string{}
	if err := t.findColumns(); err != nil {
		return err
	}
	for _, r := range rows {
		if !r.ownsLabel(t) {
			t.tlp = label.Strictest(t.tlp, label.InText(strings.Join(r.cells, " ")))
		}
		t.list.addRow(t.source, t, r)
		if err := t.list.checkGrowth(t.source); err != nil {
			return err
		}
	}
	return nil
}

// finish returns the list after the last row.
func (t *table) finish() List {
	for i, c := range t.contents {
		if !slices.Contains(t.values, i) && 2*c.values > c.filled && !c.hasReferences() {
			number := strconv.Itoa(i + 1)
			what := "a further column with values (--column " + number + " imports it)"
			if c.hasContacts() {
				what = "a column with " + contactValues
			}
			t.list.omit(strings.TrimSpace("column "+number+" "+t.name(i)), what)
		}
	}
	t.list.restrictAll(t.tlp)
	return t.list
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
		if e.Until, ok = parseEnd(until, t.dayOrder); !ok {
			l.reject(e.where, until, whyNoEnd(until))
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
	e.Reason = l.keepReason(s, e.where, r.cell(t.reason))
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
