package gateway

import (
	"bufio"
	"errors"
	"io"
	"net/http"

	"github.com/auroramesh/auroramesh/internal/kit/compression"
	"github.com/auroramesh/auroramesh/shared/fault"
)

var errNoEvents = fault.New(fault.Malformed,
	"the body is not a sequence of complete JSON objects: send other records to %s", hecRawPath)

// An event of Docker begins with dockerStart. The package sensor looks for a record in the field log, but not in line.
const (
	dockerStart  = `"event":{"line":`
	renamedStart = `"event":{"log":`
)

// eventLines is a reader that converts the body of a HEC request to one event per line. In the body, events follow each
// other with or without white space, or are the elements of an array. Its memory does not depend on the size of an
// event. It only finds the end of each event, and leaves other syntax errors to the package sensor.
type eventLines struct {
	in       *bufio.Reader
	isDocker bool
	pending  string // output that precedes the next byte of in
	err      error  // it is returned again by each later call

	depth           int
	quoted, escaped bool
}

// newEventLines returns the events of a body, which may be compressed with gzip.
func newEventLines(body io.Reader, isDocker bool) *eventLines {
	plain, isCompressed, err := compression.Gunzip(body)
	if err != nil {
		return &eventLines{err: err}
	}
	if isCompressed {
		plain = http.MaxBytesReader(nil, io.NopCloser(plain), MaxIngest)
	}
	return &eventLines{in: bufio.NewReader(plain), isDocker: isDocker}
}

// Read implements io.Reader.
func (e *eventLines) Read(p []byte) (n int, err error) {
	for n < len(p) && e.err == nil {
		if e.pending != "" {
			copied := copy(p[n:], e.pending)
			n, e.pending = n+copied, e.pending[copied:]
			continue
		}
		c, err := e.in.ReadByte()
		switch {
		case errors.Is(err, io.EOF) && e.depth > 0:
			e.err = errNoEvents
		case err != nil:
			e.err = err
		case e.depth > 0:
			p[n] = e.inEvent(c)
			n++
		case c == '{':
			e.beginEvent()
		case c != '[' && c != ']' && c != ',' && c != ' ' && c != '\t' && c != '\r' && c != '\n':
			e.err = errNoEvents
		}
	}
	return n, e.err
}

// beginEvent is called after the opening brace of an event.
func (e *eventLines) beginEvent() {
	e.depth, e.pending = 1, "{"
	if !e.isDocker {
		return
	}
	head, err := e.in.Peek(len(dockerStart) + 1)
	if !errors.Is(err, io.EOF) {
		e.err = err
	}
	if start := string(head); start == dockerStart+`"` || start == dockerStart+"{" {
		_, _ = e.in.Discard(len(dockerStart)) // the bytes are in the buffer
		e.depth, e.pending = 2, "{"+renamedStart
	}
}

// inEvent returns the output for a byte inside an event.
func (e *eventLines) inEvent(c byte) byte {
	switch {
	case e.escaped:
		e.escaped = false
	case e.quoted && c == '\\':
		e.escaped = true
	case c == '"':
		e.quoted = !e.quoted
	case e.quoted:
	case c == '{':
		e.depth++
	case c == '}':
		if e.depth--; e.depth == 0 {
			e.pending = "\n"
		}
	}
	if c == '\n' {
		return ' '
	}
	return c
}
