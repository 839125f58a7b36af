package sensor

import (
	"bytes"
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/shared/fault"
)

// dockerPart is the number of bytes after which Docker splits a line of a container.
const dockerPart = 16 << 10

var errUnfinished = fault.New(fault.Invalid, "the container runtime has split the line, and its last part is missing")

// containerLine is a line in the log of a container.
type containerLine struct {
	stream        string
	before, after []byte // what the runtime has added
	text          []byte // with the escapes of JSON in a log of Docker
	isPartial     bool   // the next line of the stream continues the text
}

// criHeader matches the start of a line of containerd or CRI-O.
var criHeader = regexp.MustCompile(`^` + isoTime.String() + ` (stdout|stderr) ([PF])(?: |$)`)

// parseContainerLine parses a line of Docker's json-file, containerd or CRI-O.
func parseContainerLine(line []byte) (c containerLine, ok bool) {
	const longestHeader = 48
	if head := line[:min(len(line), longestHeader)]; bytes.Contains(head, []byte(" std")) {
		if m := criHeader.FindSubmatch(head); m != nil {
			before := slices.Concat(bytes.TrimSpace(m[0]), []byte(" "))
			return containerLine{stream: string(m[1]), before: before, text: line[len(m[0]):], isPartial: m[2][0] == 'P'}, true
		}
	}
	if !bytes.HasPrefix(line, []byte(`{"log":`)) || len(line) > maxText || !json.Valid(line) {
		return c, false
	}
	root, err := parseTree(line)
	if err != nil {
		return c, false // the conversion reports it
	}
	log, _ := root.member("log")
	if c.stream = root.text("stream"); log.raw()[0] != '"' || c.stream != "stdout" && c.stream != "stderr" {
		return c, false
	}
	at, text := root.tree.spans[log.index], unquote(log.raw())
	c.before, c.text, c.after = line[:at.start+1], line[at.start+1:at.end-1], line[at.end-1:]
	// Fluent Bit writes the same fields, but removes the line break of a whole line. So the size decides too, to which
	// each byte that was no valid UTF-8 has added two.
	c.isPartial = len(text) >= dockerPart && text[len(text)-1] != '\n' &&
		len(text)-2*strings.Count(text, "\uFFFD") <= dockerPart
	return c, true
}

// unfinishedLine has the first parts of a line that a container runtime has split.
type unfinishedLine struct {
	stream string
	start  Position // before the first part
	text   []byte   // at most maxText bytes
	size   int
}

// joinParts keeps the line in buf if it is a part of a longer one, and then returns false. After the last part, it puts
// the whole line into buf and updates v. start is the position before the line in buf.
func (s *splitter) joinParts(v *value, start Position, isComplete bool) (isWhole bool) {
	if len(s.unfinished) == 0 && len(s.buf) < dockerPart && s.buf[0] == '{' { // most records
		return true
	}
	c, ok := parseContainerLine(bytes.TrimRight(s.buf, "\r\n"))
	i := slices.IndexFunc(s.unfinished, func(u unfinishedLine) bool { return u.stream == c.stream })
	if !ok || i < 0 && !c.isPartial {
		return true
	}
	if i < 0 {
		i, s.unfinished = len(s.unfinished), append(s.unfinished, unfinishedLine{stream: c.stream, start: start})
	}
	u := &s.unfinished[i]
	if u.size += len(c.text); u.size <= maxText {
		u.text = append(u.text, c.text...)
	}
	if c.isPartial || !isComplete && c.after == nil { // only JSON shows that a line without its break is whole
		return false
	}
	if v.line, s.buf = u.start.Line+1, slices.Concat(c.before, u.text, c.after); u.size > maxText {
		v.err = tooLarge(u.size, maxText)
	}
	s.unfinished = slices.Delete(s.unfinished, i, i+1)
	return true
}

// resumeAt returns the given position, or the start of an unfinished line before it.
func (s *splitter) resumeAt(p Position) Position {
	if len(s.unfinished) > 0 {
		return s.unfinished[0].start
	}
	return p
}
