package syslog

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
)

var (
	errTooLong    = fmt.Errorf("the message exceeds the limit of %d bytes", MaxMessage)
	errIncomplete = errors.New("the connection has ended in the middle of the message")
)

// framer reads the messages of a stream. It resolves ambiguous bytes by the framing that the sender has used before.
type framer struct {
	*bufio.Reader
	isCounted bool // the last message began with its length
	hasLF     bool // a message has ended with LF or NUL, so CR alone ends none
}

// readFrame reads the next message, which may be empty. Each message either begins with its length or ends with a line
// break or NUL. The error is that of the stream; the message is valid even then, unless its Err is set.
func (r *framer) readFrame() (Message, error) {
	size, prefix := r.peekLength()
	if prefix == 0 {
		m, err := r.readLine()
		r.isCounted = r.isCounted && m.isBlank()
		return m, err
	}
	r.isCounted = true
	_, _ = r.Discard(prefix) // the bytes are in the buffer
	m := Message{Text: make([]byte, min(size, MaxMessage))}
	n, err := io.ReadFull(r, m.Text)
	if err == nil && size > MaxMessage {
		m.Err = errTooLong
		_, err = r.Discard(size - MaxMessage)
	} else if err != nil {
		m.Text, m.Err = m.Text[:n], errIncomplete
	}
	return m, err
}

const (
	maxDigits = 8 // of a length
	// minSize is the lowest length of a first message without a priority. A line can begin with the version 1.
	minSize = len("Dec 28 10:00:01 ")
)

// peekLength returns the length before the next message, and the number of bytes that it takes. Both are 0 if there is
// no length. A line can begin with a number too, so the bytes after the number decide.
func (r *framer) peekLength() (size, prefix int) {
	for n := 0; n <= maxDigits; n++ {
		head, err := r.Peek(n + 1) // one byte at a time, because a short line may be all that the sender has
		if err != nil {
			break // the next read returns the error again
		}
		if c := head[n]; '0' <= c && c <= '9' {
			size = 10*size + int(c-'0')
			continue
		}
		if head[n] != ' ' || size == 0 {
			break
		}
		if head, err = r.Peek(n + 2); err == nil && (head[n+1] == '<' || head[n+1] == '{' ||
			r.isCounted || size >= minSize && r.isFrame(n+1, size)) {
			return size, n + 1
		}
		break
	}
	return 0, 0
}

// frameStart matches the length of a message, or as much of it as has arrived.
var frameStart = regexp.MustCompile(`^[\r\n\x00]*(?:([1-9][0-9]{0,7})(?: |$)|$)`)

// isFrame reports whether the bytes after a prefix are a message of the given size, and not a part of a line. They must
// have no line break before their end, and only further such messages may follow. It waits for no byte after the first
// line break, and for none after the message.
func (r *framer) isFrame(prefix, size int) bool {
	end := prefix + size
	for checked := prefix; checked < min(end, r.Size()); {
		if _, err := r.Peek(checked + 1); err != nil {
			return false // the next read returns the error again
		}
		data := r.buffered()
		if hasInnerBreak(data[checked:], end-checked) {
			return false
		}
		checked = len(data)
	}
	rest := r.buffered()[min(end, r.Buffered()):]
	next := frameStart.FindSubmatch(rest)
	if next == nil {
		return false
	}
	nextSize, _ := strconv.Atoi(string(next[1])) // 0 if none has arrived
	rest = rest[len(next[0]):]
	return len(rest) == 0 ||
		nextSize >= minSize && !hasInnerBreak(rest, nextSize) && frameStart.Match(rest[min(nextSize, len(rest)):])
}

// hasInnerBreak reports whether data has LF or NUL before the last byte of the message with which it begins.
func hasInnerBreak(data []byte, size int) bool {
	return bytes.ContainsAny(data[:min(len(data), size-1)], "\n\x00")
}

// buffered returns the bytes that have arrived, without consuming them.
func (r *framer) buffered() []byte {
	data, _ := r.Peek(r.Buffered()) // cannot fail
	return data
}

// readLine reads a message up to a line break or NUL, or up to the end of the stream.
func (r *framer) readLine() (m Message, err error) {
	for {
		if _, err := r.Peek(1); err != nil {
			if !errors.Is(err, io.EOF) && len(m.Text) > 0 {
				m.Err = errIncomplete
			}
			return m, err
		}
		part, isEnd := r.cutLine(r.buffered())
		free := MaxMessage - len(m.Text)
		if m.Text = append(m.Text, part[:min(len(part), free)]...); len(part) > free {
			m.Err = errTooLong
		}
		if isEnd {
			_, err = r.Discard(len(part) + 1)
			return m, err
		}
		_, _ = r.Discard(len(part)) // the bytes are in the buffer
	}
}

// cutLine returns the bytes before the end of a message, or all data if the message continues. A message can also
// contain CR, so CR ends it only if another message or nothing follows.
func (r *framer) cutLine(data []byte) (part []byte, isEnd bool) {
	part, _, isEnd = bytes.Cut(data, []byte("\n"))
	if before, _, found := bytes.Cut(part, []byte{0}); found {
		part, isEnd = before, true
	}
	if r.hasLF = r.hasLF || isEnd; r.hasLF {
		return part, isEnd
	}
	for i, c := range data {
		if c == '\r' && (i == len(data)-1 || beginsMessage(data[:i], data[i+1:])) {
			return data[:i], true
		}
	}
	return data, false
}

// isBlank reports whether a message is only a separator, such as some senders use to keep a connection open.
func (m Message) isBlank() bool { return m.Err == nil && len(bytes.Trim(m.Text, " \t\r\n\x00")) == 0 }
