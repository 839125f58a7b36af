package sensor

import (
	"bufio"
	"bytes"
)

// joinedObject reads an object of the given size if a comma or another object follows on its line.
func (s *splitter) joinedObject(size int) (v value, ok bool) {
	if size == 0 {
		return v, false
	}
	end, ok := jointEnd(s.r, size)
	if !ok || bytes.IndexByte(buffered(s.r, 0)[:size], '\n') >= 0 {
		return v, false
	}
	s.buf = append(s.buf[:0], buffered(s.r, 0)[:size]...)
	s.discard(end)
	return value{line: s.line, data: s.buf, next: s.position()}, true
}

// jointEnd returns the end of the spaces and the comma after the next n bytes of r. ok is set if an object follows, or
// if the comma ends the line, as in the output of a template.
func jointEnd(r *bufio.Reader, n int) (end int, ok bool) {
	for hasComma := false; ; n++ {
		switch head := buffered(r, n); {
		case n >= len(head) || head[n] == '\n' || head[n] == '\r':
			return n, hasComma && n < bufferSize
		case head[n] == ',' && !hasComma:
			hasComma = true
		case head[n] != ' ':
			return n, head[n] == '{'
		}
	}
}

// readLongObject appends the first object of a line to buf, if the line is longer than the buffer of the reader.
// dropped is the number of its bytes beyond the limit.
func (s *splitter) readLongObject() (dropped int, isJoined bool) {
	head := buffered(s.r, 0)
	if s.shape != Lines || len(head) < bufferSize || head[0] != '{' || bytes.IndexByte(head, '\n') >= 0 {
		return 0, false
	}
	var b brackets
	for ; len(head) > 0 && head[0] != '\n'; head = buffered(s.r, 0) {
		n := 0
		for n < len(head) && head[n] != '\n' && (n == 0 || b.depth > 0) {
			b.add(head[n])
			n++
		}
		if len(s.buf) <= s.maxKept() {
			s.buf = append(s.buf, head[:n]...)
		} else {
			dropped += n
		}
		if s.discard(n); b.depth == 0 {
			if n, isJoined = jointEnd(s.r, 0); isJoined {
				s.discard(n)
			}
			break
		}
	}
	return dropped, isJoined
}

// skipComma skips white space, and one comma inside it.
func (s *splitter) skipComma() error {
	c, err := s.skipSpace()
	if c == ',' {
		s.discard(1)
		_, err = s.skipSpace()
	}
	return err
}
