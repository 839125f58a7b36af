package sensor

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/auroramesh/auroramesh/internal/kit/textfile"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// table is a stream of rows after a header with the names of the columns: a CSV file, or a log of Zeek.
type table struct {
	header    string // see headerLines
	isChanged bool   // header is out of date
	columns   []string
	isUTC     map[int]bool // the columns whose names end with [UTC]
	separator rune
	zeek      bool
	path      string // the name of the log, only for Zeek
}

// columnName matches the name of a column. A line is a header if most of its cells match, and the others are empty.
var columnName = regexp.MustCompile(`^[\pL_@$][\pL\pN _.@$#/()%?&-]*$|^Unnamed: [0-9]+$`)

// columnWithUnit matches a name with a zone or a unit, such as "TimeGenerated [UTC]". A path cannot contain brackets.
var columnWithUnit = regexp.MustCompile(`^(.+) \[([^\[\]]+)\] *$`)

// endsWithClock matches a time without a zone.
var endsWithClock = regexp.MustCompile(`[ T][0-9]+:[0-9:.]+(?:\pZ[AP]M)?$`)

// newTable returns the table that begins with the given header, or nil if the text is no header.
func newTable(header string) *table {
	if strings.HasPrefix(header, "#") {
		t := &table{zeek: true, separator: '\t'}
		for line := range strings.Lines(header) {
			t.zeekHeader(strings.TrimRight(line, "\r\n"))
		}
		return t
	}
	for _, separator := range []rune{',', ';', '\t'} {
		t := &table{header: header, separator: separator, isUTC: map[int]bool{}}
		columns, err := t.cells(header)
		for len(columns) > 0 && strings.TrimSpace(columns[len(columns)-1]) == "" {
			columns = columns[:len(columns)-1] // separators at the end of the line
		}
		if err != nil || len(columns) < 2 {
			continue
		}
		unnamed := 0
		for i, name := range columns {
			if m := columnWithUnit.FindStringSubmatch(name); m != nil {
				name, t.isUTC[i] = m[1], m[2] == "UTC"
			}
			if columns[i] = strings.TrimSpace(name); columns[i] == "" {
				columns[i], unnamed = "column "+strconv.Itoa(i+1), unnamed+1
			} else if !columnName.MatchString(columns[i]) {
				return nil
			}
		}
		if 2*unnamed >= len(columns) {
			return nil
		}
		t.columns = columns
		return t
	}
	return nil
}

// zeekHeader reads a line that begins with #.
func (t *table) zeekHeader(line string) {
	name, value, _ := strings.Cut(line, string(t.separator))
	switch name {
	case "#path":
		t.path = value
	case "#fields":
		t.columns = strings.Split(value, string(t.separator))
	default:
		if separator, ok := strings.CutPrefix(line, "#separator "); ok {
			t.separator = []rune(zeekText(separator) + "\t")[0]
		}
		return
	}
	t.isChanged = true
}

// headerLines returns the header lines that are needed to read the next rows.
func (t *table) headerLines() string {
	if t.isChanged {
		separator := string(t.separator)
		t.header = "#path" + separator + t.path + "\n#fields" + separator + strings.Join(t.columns, separator)
		t.isChanged = false
	}
	return t.header
}

func (t *table) cells(line string) ([]string, error) {
	if !utf8.ValidString(line) { // Excel writes CSV in this encoding unless told otherwise
		line = string(textfile.AppendWindows1252(nil, []byte(line)))
	}
	if t.zeek {
		return strings.Split(line, string(t.separator)), nil
	}
	r := csv.NewReader(strings.NewReader(line))
	r.Comma, r.LazyQuotes, r.FieldsPerRecord = t.separator, true, -1
	return r.Read()
}

// isOpen reports whether a line ends inside a quoted cell, so that the row continues on the next line. Only a quote at
// the start of a cell opens one. isQuoted is set if the line begins inside a quoted cell.
func (t *table) isOpen(line []byte, isQuoted bool) bool {
	if t.zeek {
		return false
	}
	atStart := true
	for _, c := range string(line) {
		switch {
		case c == '"' && (isQuoted || atStart):
			isQuoted, atStart = !isQuoted, true // a second quote opens it again, because it stands for a quote
		case !isQuoted:
			atStart = c == t.separator
		}
	}
	return isQuoted
}

// isBlank reports whether a line has no letter or digit, such as an empty row of a spreadsheet.
func isBlank(line []byte) bool {
	return !bytes.ContainsFunc(line, func(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) })
}

// row returns a row as a JSON object.
func (t *table) row(line string) ([]byte, error) {
	cells, err := t.cells(line)
	if err != nil {
		return nil, fault.New(fault.Invalid, "invalid row: %v", err)
	}
	for len(cells) > len(t.columns) && cells[len(cells)-1] == "" {
		cells = cells[:len(cells)-1] // separators at the end of the line
	}
	if len(cells) != len(t.columns) {
		return nil, fault.New(fault.Invalid, "the row has %d cells; the header has %d", len(cells), len(t.columns))
	}
	object := map[string]string{}
	if t.zeek {
		object["_path"] = t.path
	}
	for i, name := range t.columns {
		switch {
		case t.isUTC[i] && endsWithClock.MatchString(cells[i]):
			setField(object, name, cells[i]+" UTC")
		case !t.zeek:
			setField(object, name, cells[i])
		case cells[i] != "-" && cells[i] != "(empty)":
			setField(object, name, zeekText(cells[i]))
		}
	}
	return json.Marshal(object)
}

var zeekEscape = regexp.MustCompile(`\\x[0-9a-fA-F]{2}`)

// zeekText replaces escaped bytes such as \x09.
func zeekText(s string) string {
	return zeekEscape.ReplaceAllStringFunc(s, func(code string) string {
		c, _ := strconv.ParseUint(code[2:], 16, 8) // the pattern allows nothing else
		return string([]byte{byte(c)})
	})
}

// row reads the next row of a table.
func (s *splitter) row() (value, error) {
	for {
		v := value{line: s.line}
		start := s.offset
		size, complete, err := s.readLine()
		for read := 0; err == nil && complete && size <= maxText && s.table.isOpen(s.buf[read:], read > 0); {
			read = len(s.buf)
			size, complete, err = s.readMore()
		}
		if err != nil {
			return value{}, err
		}
		line := bytes.TrimRight(s.buf, "\r\n")
		switch {
		case size > maxText:
			v.err = tooLarge(size, maxText)
		case isBlank(line):
			continue
		case s.table.zeek && line[0] == '#' && size > bufferSize: // the limit of a header of CSV too
			v.err = tooLarge(size, bufferSize)
		case s.table.zeek && line[0] == '#':
			s.table.zeekHeader(string(line))
			continue
		case !s.countOnly:
			v.data, v.err = s.table.row(string(line))
			v.raw = line
		}
		if v.next = s.position(); !complete && v.err != nil {
			v.next.Offset, v.next.Line = start, v.line-1
		}
		return v, nil
	}
}
