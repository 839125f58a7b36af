package sensor

import (
	"context"
	"errors"
	"io"
	"iter"

	"github.com/auroramesh/auroramesh/shared/fault"
)

// Loaded is a decompressed stream in memory whose records are counted, but not converted yet. With it, a server can
// reject a stream before it has used any record, and reserve memory before it converts them.
type Loaded struct {
	Records int // the number of records, with the invalid ones
	Size    int // of the whole stream in bytes
	Largest int // the size of the largest record in bytes
	// IsEmptyPage is set if the stream is the response of an API whose list of records is empty.
	IsEmptyPage bool

	options Options
	text    chunks
	err     error // why the stream cannot be decoded at all
}

// Load reads a stream from its start. It stops after more than maxRecords records. Before it allocates memory, it calls
// reserve with the number of bytes; an error of reserve ends Load. It leaves errors in the content to [Loaded.Read].
func Load(ctx context.Context, r io.Reader, o Options, maxRecords int, reserve func(bytes int) error) (*Loaded, error) {
	l := &Loaded{options: o}
	text, _, err := decode(r, o.MaxBytes, reserve)
	if fault.Is(err, fault.Invalid) {
		l.err = err
		return l, nil
	}
	if err != nil {
		return nil, err
	}
	s := o.newSplitter(&loader{to: l, r: contextReader{ctx, text}, reserve: reserve})
	s.countOnly = true
	for l.Records <= maxRecords {
		start := s.offset
		_, err := s.next()
		l.Largest = max(l.Largest, int(min(s.offset-start, MaxRecord)))
		switch {
		case errors.Is(err, io.EOF), fault.Is(err, fault.Invalid):
			l.IsEmptyPage = s.hasList && l.Records == 0 && errors.Is(err, io.EOF)
			return l, nil
		case err != nil:
			return nil, err
		}
		l.Records++
	}
	return l, nil
}

// Read is like the function [Read], but ends with the error of ctx if ctx ends. It frees the text that it has read, so
// it can be called only once.
func (l *Loaded) Read(ctx context.Context) iter.Seq2[Record, error] {
	return func(yield func(Record, error) bool) {
		if l.err != nil {
			yield(Record{Line: 1}, l.err)
			return
		}
		s := l.options.newSplitter(contextReader{ctx, &l.text})
		s.source = &l.text
		s.buf = make([]byte, 0, l.Largest)
		for rec, err := range l.options.records(s) {
			if ctx.Err() != nil {
				rec, err = Record{Line: rec.Line}, ctx.Err()
			}
			if !yield(rec, err) || err != nil {
				return
			}
		}
	}
}

// loader is a reader that copies what it reads to the text of a [Loaded].
type loader struct {
	to      *Loaded
	r       io.Reader
	reserve func(bytes int) error
	failure error // it is returned again, because the splitter ignores errors while it looks ahead
}

// Read implements io.Reader.
func (l *loader) Read(p []byte) (n int, err error) {
	if l.failure != nil {
		return 0, l.failure
	}
	n, l.failure = l.r.Read(p)
	if err := l.keep(p[:n]); err != nil {
		n, l.failure = 0, err
	}
	return n, l.failure
}

// keep appends to the text in chunks, because a single growing buffer would need twice the memory.
func (l *loader) keep(p []byte) error {
	for rest := p; len(rest) > 0; {
		if l.to.Size%bufferSize == 0 {
			size := bufferSize
			if l.to.Size < maxText {
				size *= 3 // the buffer of the splitter grows too
			}
			if err := l.reserve(size); err != nil {
				return err
			}
			l.to.text = append(l.to.text, make([]byte, 0, bufferSize))
		}
		last := &l.to.text[len(l.to.text)-1]
		n := min(len(rest), bufferSize-len(*last))
		*last, rest, l.to.Size = append(*last, rest[:n]...), rest[n:], l.to.Size+n
	}
	return nil
}

// contextReader fails as soon as its context has ended.
type contextReader struct {
	ctx context.Context
	r   io.Reader
}

// Read implements io.Reader.
func (c contextReader) Read(p []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	return c.r.Read(p)
}
