package sensor

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/auroramesh/auroramesh/internal/kit/textfile"
	"github.com/auroramesh/auroramesh/internal/sharing/label"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// Shape is the way in which a stream contains its records.
type Shape string

// The shapes.
const (
	Lines   Shape = "lines"   // one object per line
	Array   Shape = "array"   // the elements of one array
	Objects Shape = "objects" // pretty-printed objects, one after the other
	List    Shape = "list"    // a list inside an object, such as the hits of a search response
	Table   Shape = "table"   // rows after a header: CSV, or a log of Zeek
)

// Position is a place between two records at which reading can resume.
type Position struct {
	Offset int64 `json:"offset"` // bytes before it
	Line   int   `json:"line"`   // complete lines before it
	Shape  Shape `json:"shape"`  // empty if not detected yet
	// Depth is the number of objects around a [List].
	Depth int `json:"depth,omitempty"`
	// Header has the names of the columns of a [Table]. If a label restricts a whole table or [List], Header begins
	// with a line such as "TLP:RED".
	Header string `json:"header,omitempty"`
}

// value is one record as JSON, or the reason why it is invalid.
type value struct {
	line    int
	data    []byte
	raw     []byte   // the original text if it was not in JSON
	mapping *Mapping // has divided the line, or is nil
	// skipped is the kind of a line that is already known to be no alert, or empty.
	skipped string
	err     error
	next    Position // where to resume: after the record, or before an incomplete last line
}

// splitter splits a stream into records. It keeps at most [MaxRecord] bytes of a record in memory. If a record is
// longer, it only counts the other bytes.
type splitter struct {
	r      *bufio.Reader
	shape  Shape
	offset int64
	line   int // of the next byte, from 1
	buf    []byte
	lists  []string // further paths to lists of records; see recordLists
	// keepsGroups is set if an own mapping reads a notification of Alertmanager as one record.
	keepsGroups bool
	hasList     bool // the stream has had the shape List
	// countOnly makes the splitter find only the ends of the records. It then keeps at most [maxText] bytes.
	countOnly bool
	// The state of an [Array] or [List].
	inside bool // its opening bracket has been read
	first  bool // the next element is the first one
	ended  bool // its closing bracket has been read
	depth  int  // the number of objects around it
	table  *table
	// around contains the labels of the present table or list, which apply to all its records.
	around label.Found
	// source is the stream behind r. It is nil if countOnly is set, because counting needs no labels.
	source         source
	hasLookedAhead bool   // around contains the labels after the present list too
	listWarning    string // about all records of the present list, or empty
	keepsTail      bool   // buf gets the text between the end of a list and the end of its document
	options        Options
	unfinished     []unfinishedLine // at most one per stream of a container, the oldest first
}

func (o Options) newSplitter(r io.Reader) *splitter {
	from := o.From
	s := &splitter{r: bufio.NewReaderSize(r, bufferSize), shape: from.Shape, offset: from.Offset, line: from.Line + 1}
	s.inside = from.Shape == Array || from.Shape == List // a position in a list is always after an element
	s.depth, s.options = from.Depth, o
	if first, rest, ok := strings.Cut(from.Header, "\n"); ok && label.IsStrict(first) {
		s.around.TLP, from.Header = label.InText(first), rest
	}
	for _, m := range o.Mappings {
		s.lists = append(s.lists, m.Records)
		s.keepsGroups = s.keepsGroups || m.readsGroup
	}
	if from.Shape == Table {
		if s.table = newTable(from.Header); s.table == nil {
			s.shape = ""
		}
	}
	return s
}

func (s *splitter) position() Position {
	p := Position{Offset: s.offset, Line: s.line - 1, Shape: s.shape}
	switch s.shape {
	case List:
		p.Depth = s.depth
	case Table:
		p.Header = s.table.headerLines()
	}
	if !s.around.TLP.OrDefault().Shareable() {
		p.Header = s.around.TLP.Mark() + "\n" + p.Header
	}
	return p
}

// errListEnd is returned at the end of a list, and for a blank line.
var errListEnd = errors.New("the list has ended")

// next returns the next record, or io.EOF.
func (s *splitter) next() (value, error) {
	for {
		for s.shape == "" {
			if err := s.detectShape(); err != nil {
				return value{}, err
			}
		}
		var v value
		var err error
		switch s.shape {
		case List:
			if s.source != nil && !s.hasLookedAhead {
				s.hasLookedAhead = true
				if err := s.addLabelsAfterList(); err != nil {
					return value{}, err
				}
			}
			v, err = s.element()
		case Array:
			v, err = s.element()
		case Objects:
			if err = s.skipComma(); err == nil {
				v, err = s.jsonValue()
			}
		case Table:
			return s.row()
		default:
			object := s.beginList()
			if object.list > 0 {
				continue
			}
			if v, ok := s.joinedObject(object.size); ok {
				return v, nil
			}
			if v, err = s.textLine(); !errors.Is(err, errListEnd) {
				return v, err
			}
		}
		if errors.Is(err, errListEnd) {
			continue
		}
		v.next = s.position()
		return v, err
	}
}

// detectShape detects the shape from the first record or line. If it has only skipped a line, the shape stays empty.
func (s *splitter) detectShape() error {
	head, _ := s.r.Peek(3)             // the reader keeps the error for its next call
	s.discard(textfile.MarkSize(head)) // here, because the offsets of the records count it
	c, err := s.skipSpace()
	if err != nil {
		return err
	}
	s.shape, s.inside, s.ended = Lines, false, false
	if c != '{' && s.isMappedLine(c) {
		return nil
	}
	switch c {
	case '[':
		s.shape = Array
	case '{':
		if object := s.beginList(); object.list == 0 && object.pretty {
			s.shape = Objects
		}
	default:
		if start, _ := s.r.Peek(4); string(start) == "sep=" { // Excel writes this line before the header
			s.shape = ""
			_, _, err := s.readLine()
			return err
		}
		if s.table = findTable(s.r); s.table == nil {
			if size := titleSize(s.r); size > 0 {
				s.around.TLP = label.InText(string(buffered(s.r, 0)[:size]))
				s.discard(size)
				s.table = findTable(s.r)
			}
		}
		if s.table != nil {
			s.shape = Table
			if !s.table.zeek { // row reads the header of a Zeek log
				_, _, err = s.readLine()
			}
		}
	}
	return err
}

// isMappedLine reports whether a mapping for lines reads the next line, which begins with c. Such a line can look like
// an array, or like the header of a table.
func (s *splitter) isMappedLine(c byte) bool {
	if c == '[' && followedByObject(s.r, 1) {
		return false
	}
	_, ok := s.options.parseByMapping([]byte(peekLine(s.r)))
	return ok
}

// beginList skips the start of an object up to the first element of a list of records. If no such object follows, it
// skips nothing.
func (s *splitter) beginList() objectStart {
	object := findList(s.r, s.lists, !s.keepsGroups)
	if object.list > 0 {
		s.shape, s.depth, s.inside, s.first, s.ended, s.hasList = List, object.depth, true, true, false, true
		s.around = labelsBeforeList(buffered(s.r, 0)[:object.list], object.depth, s.options.Markings)
		s.discard(object.list)
	}
	return object
}

// textLine reads the next line that is not blank.
func (s *splitter) textLine() (value, error) {
	for {
		v := value{line: s.line}
		start := s.position()
		size, complete, err := s.readLine()
		if errors.Is(err, io.EOF) && len(s.unfinished) > 0 {
			u := s.unfinished[0]
			s.unfinished = nil
			return value{line: u.start.Line + 1, raw: u.text, err: errUnfinished, next: u.start}, nil
		}
		switch {
		case err != nil:
			return value{}, err
		case size > s.maxKept():
			v.err = tooLarge(size, MaxRecord)
		case complete && s.shape == Lines && len(s.unfinished) == 0 && len(bytes.TrimSpace(s.buf)) == 0:
			return value{}, errListEnd // the next line can begin with a list or with joined objects
		case len(bytes.TrimSpace(bytes.Trim(s.buf, padding))) == 0, !s.joinParts(&v, start, complete):
			continue
		}
		if v.next = s.resumeAt(s.position()); v.err != nil || s.countOnly {
			return v, nil
		}
		parsed := s.options.parse(s.buf)
		// A line that is still being written can lack the fields that make it an alert.
		if parsed.line, parsed.next = v.line, v.next; !complete && (parsed.skipped != "" || !json.Valid(parsed.data)) {
			parsed.next = s.resumeAt(start)
		}
		return parsed, nil
	}
}

// maxKept returns the maximum size in bytes of a record that the splitter keeps in memory.
func (s *splitter) maxKept() int {
	if s.countOnly {
		return maxText
	}
	return MaxRecord
}

// readLine reads a line into buf if it has at most maxKept bytes. complete is false if the line has no line break yet.
func (s *splitter) readLine() (size int, complete bool, err error) {
	s.buf = s.buf[:0]
	s.skipHole()
	dropped, isJoined := s.readLongObject()
	if size, complete = len(s.buf), true; !isJoined {
		size, complete, err = s.readMore()
	}
	return size + dropped, complete, err
}

// skipHole skips NUL bytes. If a program writes to its log without O_APPEND, they replace all that a rotation has
// truncated, so there can be more of them than a record may have.
func (s *splitter) skipHole() {
	for {
		if next, _ := s.r.Peek(1); len(next) == 0 || next[0] != 0 { // the next read returns the error again
			return
		}
		text, _ := s.r.Peek(s.r.Buffered()) // cannot fail
		s.discard(len(text) - len(bytes.TrimLeft(text, "\x00")))
	}
}

// readMore appends the next line to buf, as readLine does.
func (s *splitter) readMore() (size int, complete bool, err error) {
	size = len(s.buf)
	for {
		part, err := s.r.ReadSlice('\n')
		s.offset += int64(len(part))
		if size += len(part); err == nil || errors.Is(err, io.EOF) { // the line break does not count
			size -= len(part) - len(bytes.TrimRight(part, "\r\n"))
		}
		if size <= s.maxKept() {
			s.buf = append(s.buf, part...)
		}
		switch {
		case err == nil:
			s.line++
			return size, true, nil
		case errors.Is(err, bufio.ErrBufferFull):
		case !errors.Is(err, io.EOF):
			return 0, false, fmt.Errorf("reading line %d: %w", s.line, err)
		case size == 0:
			return 0, false, io.EOF
		default:
			return size, false, nil
		}
	}
}

// element reads the next element of a list. It returns errListEnd if another object can follow the list.
func (s *splitter) element() (value, error) {
	c, err := s.skipSpace()
	switch {
	case s.ended && errors.Is(err, io.EOF):
		return value{}, io.EOF
	case errors.Is(err, io.EOF):
		return value{}, s.syntaxError(s.offset, "the array has no end", nil)
	case err != nil:
		return value{}, err
	case s.ended:
		return value{}, s.syntaxError(s.offset+1, "unexpected data after the array", nil)
	case !s.inside:
		s.discard(1)
		s.inside, s.first = true, true
		return s.element()
	case c == ']':
		s.discard(1)
		if s.shape == List {
			return value{}, s.endObject()
		}
		s.ended = true
		return s.element()
	case s.first:
		s.first = false
	case c != ',':
		return value{}, s.syntaxError(s.offset+1, fmt.Sprintf("%q instead of a comma or the end of the array", c), nil)
	default:
		s.discard(1)
		if _, err := s.skipSpace(); errors.Is(err, io.EOF) {
			return value{}, s.syntaxError(s.offset, "the array has no end", nil)
		} else if err != nil {
			return value{}, err
		}
	}
	return s.jsonValue()
}

// endObject skips the rest of the objects around a list. It returns errListEnd, because more objects can follow.
func (s *splitter) endObject() error {
	s.shape, s.around = "", label.Found{}
	s.hasLookedAhead, s.listWarning = false, ""
	s.buf = s.buf[:0]
	b := brackets{depth: s.depth}
	for b.depth > 0 {
		c, err := s.r.ReadByte()
		if errors.Is(err, io.EOF) {
			return s.syntaxError(s.offset, "the object around the list has no end", nil)
		}
		if err != nil {
			return fmt.Errorf("reading line %d: %w", s.line, err)
		}
		s.count(c)
		b.add(c)
		if s.keepsTail && len(s.buf) < MaxRecord {
			s.buf = append(s.buf, c)
		}
	}
	return errListEnd
}

// brackets tracks the nesting of JSON that is read byte by byte.
type brackets struct {
	depth           int
	quoted, escaped bool
}

func (b *brackets) add(c byte) {
	switch {
	case b.escaped:
		b.escaped = false
	case b.quoted && c == '\\':
		b.escaped = true
	case c == '"':
		b.quoted = !b.quoted
	case b.quoted:
	case c == '{' || c == '[':
		b.depth++
	case c == '}' || c == ']':
		b.depth--
	}
}

// jsonValue reads one JSON value, whose end it finds by its brackets.
func (s *splitter) jsonValue() (value, error) {
	v := value{line: s.line}
	start := s.offset
	s.buf = s.buf[:0]
	var b brackets
	for {
		c, err := s.r.ReadByte()
		if errors.Is(err, io.EOF) {
			if b.depth == 0 && s.offset > start {
				break
			}
			return value{}, s.syntaxError(s.offset, fmt.Sprintf("the record on line %d has no end", v.line), nil)
		}
		if err != nil {
			return value{}, fmt.Errorf("reading line %d: %w", s.line, err)
		}
		if b.depth == 0 && !b.quoted && s.offset > start && (isEndOfValue(c) || isSpace(c)) {
			if err := s.r.UnreadByte(); err != nil {
				return value{}, fmt.Errorf("reading line %d: %w", s.line, err)
			}
			break
		}
		s.count(c)
		if !s.countOnly && s.offset-start <= MaxRecord {
			s.buf = append(s.buf, c)
		}
		b.add(c)
		if b.depth == 0 && !b.quoted && (c == '}' || c == ']' || c == '"') {
			break
		}
		if b.depth < 0 {
			return value{}, s.syntaxError(s.offset, fmt.Sprintf("%q instead of a record", c), nil)
		}
	}
	if size := s.offset - start; size > MaxRecord {
		v.err = tooLarge(int(size), MaxRecord)
		return v, nil
	}
	if !s.countOnly && !json.Valid(s.buf) {
		if isTooDeep(s.buf) {
			v.err = errTooDeep
			return v, nil
		}
		err := syntaxError(s.buf)
		if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
			at := min(int(syntax.Offset), len(s.buf))
			s.line = v.line + bytes.Count(s.buf[:at], []byte("\n"))
			s.offset = start + int64(at)
		}
		return value{}, s.syntaxError(s.offset, "invalid JSON", err)
	}
	v.data = s.buf
	return v, nil
}

// skipSpace skips white space and returns the next byte without reading it.
func (s *splitter) skipSpace() (byte, error) {
	for {
		c, err := s.r.ReadByte()
		if errors.Is(err, io.EOF) {
			return 0, io.EOF
		}
		if err != nil {
			return 0, fmt.Errorf("reading line %d: %w", s.line, err)
		}
		if !isSpace(c) {
			return c, s.r.UnreadByte()
		}
		s.count(c)
	}
}

// discard skips n bytes that Peek has returned.
func (s *splitter) discard(n int) {
	head, _ := s.r.Peek(n) // they are in the buffer
	s.line += bytes.Count(head, []byte("\n"))
	_, _ = s.r.Discard(n)
	s.offset += int64(n)
}

func (s *splitter) count(c byte) {
	s.offset++
	if c == '\n' {
		s.line++
	}
}

// syntaxError returns the error that ends the stream at a byte, counted from 1.
func (s *splitter) syntaxError(at int64, what string, err error) error {
	if err != nil {
		what += ": " + err.Error()
	}
	return fault.New(fault.Invalid, "line %d, byte %d: %s; the rest of the file cannot be read", s.line, at, what)
}

func isSpace(c byte) bool { return c == ' ' || c == '\t' || c == '\n' || c == '\r' }
