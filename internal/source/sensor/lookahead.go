package sensor

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/auroramesh/auroramesh/internal/sharing/label"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// This file reads the labels after a list of records, before the first record is converted.

// source is a stream that can be read ahead.
type source interface {
	io.Reader
	// ahead returns a reader of the bytes that Read will return next. It is valid until the next call of Read.
	ahead() io.Reader
}

// addLabelsAfterList adds the labels between the end of the present list and the end of its document to s.around. If it
// cannot read that far, the records are amber+strict.
func (s *splitter) addLabelsAfterList() error {
	buffered, _ := s.r.Peek(s.r.Buffered()) // cannot fail
	rest := io.MultiReader(bytes.NewReader(buffered), s.source.ahead())
	scan := &splitter{
		r: bufio.NewReader(rest), shape: List, inside: true, first: s.first, depth: s.depth, countOnly: true, keepsTail: true,
	}
	var err error
	for err == nil {
		_, err = scan.element()
	}
	if !errors.Is(err, errListEnd) && !fault.Is(err, fault.Invalid) {
		return err
	}
	found, isValid := labelsAfterList(scan.buf, s.depth, s.options.Markings)
	if !isValid || !errors.Is(err, errListEnd) {
		found = label.Found{TLP: federation.TLPAmberStrict}
		s.listWarning = "the end of the document around this record cannot be read, and may have a label, so the alert " +
			"is amber+strict"
	}
	s.around.TLP = label.Strictest(s.around.TLP, found.TLP)
	if s.around.Unresolved == "" {
		s.around.Unresolved = found.Unresolved
	}
	return nil
}

// labelsAfterList returns the labels in the end of an object, which begins after the bracket that closes its list of
// records. depth is the number of objects around the list.
func labelsAfterList(end []byte, depth int, markings label.Markings) (_ label.Found, isValid bool) {
	data := slices.Concat(bytes.Repeat([]byte(`{"list":`), depth), []byte("[]"), end)
	if checkObject(data) != nil {
		return label.Found{}, false
	}
	root, err := parseTree(data)
	if err != nil {
		return label.Found{}, false
	}
	s := labelSearch{markings: markings}
	s.addTree(root.tree)
	return s.Found, true
}

// chunks is a [source] in memory. Read frees what it has returned.
type chunks [][]byte

// Read implements io.Reader.
func (c *chunks) Read(p []byte) (int, error) {
	if len(*c) == 0 {
		return 0, io.EOF
	}
	n := copy(p, (*c)[0])
	if (*c)[0] = (*c)[0][n:]; len((*c)[0]) == 0 {
		(*c)[0] = nil
		*c = (*c)[1:]
	}
	return n, nil
}

func (c *chunks) ahead() io.Reader { return &chunksAhead{next: *c} }

// chunksAhead reads chunks without changing them.
type chunksAhead struct {
	rest []byte
	next chunks
}

// Read implements io.Reader.
func (a *chunksAhead) Read(p []byte) (int, error) {
	if len(a.rest) == 0 {
		if len(a.next) == 0 {
			return 0, io.EOF
		}
		a.rest = a.next[0]
		a.next = a.next[1:]
	}
	n := copy(p, a.rest)
	a.rest = a.rest[n:]
	return n, nil
}

// spool is a [source] for any reader. It keeps the first [maxText] bytes that were read ahead in memory, and the others
// in a temporary file.
type spool struct {
	r          io.Reader
	err        error // of r, after the kept bytes
	memory     []byte
	file       *os.File // or nil
	read, kept int64    // number of bytes that Read has returned, and of all kept bytes
}

// Read implements io.Reader.
func (s *spool) Read(p []byte) (int, error) {
	if s.read < s.kept {
		n, err := s.readKept(p, s.read)
		s.read += int64(n)
		return n, err
	}
	s.memory = s.memory[:0]
	s.read, s.kept = 0, 0
	if s.err != nil {
		return 0, s.err
	}
	return s.r.Read(p)
}

func (s *spool) readKept(p []byte, at int64) (int, error) {
	if inMemory := int64(len(s.memory)); at >= inMemory {
		return s.file.ReadAt(p[:min(int64(len(p)), s.kept-at)], at-inMemory)
	}
	return copy(p, s.memory[at:]), nil
}

func (s *spool) keep(p []byte) (err error) {
	inMemory := int64(len(s.memory))
	if inMemory == s.kept && len(s.memory)+len(p) <= maxText {
		s.memory = append(s.memory, p...)
		s.kept += int64(len(p))
		return nil
	}
	if s.file == nil {
		if s.file, err = os.CreateTemp("", "auroramesh-list-"); err != nil {
			return err
		}
		_ = os.Remove(s.file.Name()) // so that a kill leaves no file; Windows permits this only after close
	}
	n, err := s.file.WriteAt(p, s.kept-inMemory)
	s.kept += int64(n)
	return err
}

// close deletes the temporary file.
func (s *spool) close() {
	if s.file != nil { // its content is not needed any more
		_ = s.file.Close()
		_ = os.Remove(s.file.Name())
	}
}

func (s *spool) ahead() io.Reader { return &spoolAhead{s, s.read} }

// spoolAhead reads a spool from a position on, and keeps what it takes from its reader.
type spoolAhead struct {
	*spool
	at int64
}

// Read implements io.Reader.
func (a *spoolAhead) Read(p []byte) (n int, err error) {
	switch {
	case a.at < a.kept:
		n, err = a.readKept(p, a.at)
	case a.err != nil:
		err = a.err
	default:
		n, a.err = a.r.Read(p)
		if err := a.keep(p[:n]); err != nil {
			return 0, fmt.Errorf("keeping a long list of records in the temporary directory (TMPDIR): %w", err)
		}
		err = a.err
	}
	a.at += int64(n)
	return n, err
}
