package feed

import (
	"bytes"
	"cmp"
	"io"
	"regexp"
	"slices"
	"unicode/utf8"

	"github.com/auroramesh/auroramesh/internal/kit/textfile"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// markup matches the beginning of a web page or an XML document.
var markup = regexp.MustCompile(`(?i)\A\s*<([!?]|[a-z][a-z0-9:_]*(\s[^<>@]*)?/?>)|(?m:^\s*<(!doctype|html|body)\b)`)

// sniffLength is the number of bytes from which the kind of a file is recognised.
const sniffLength = 4096

// colourCode matches the sequences with which programs such as grep colour their output.
var colourCode = regexp.MustCompile(`\x1b\[[0-9;]*[mK]`)

// blockSize is the number of bytes that are read at once. The first block decides the format.
const blockSize = 512 << 10

// content is the unpacked text of a source. It converts UTF-16 and Windows-1252 to UTF-8, and the line ends of old Macs
// to newlines. It removes the colours of a terminal.
type content struct {
	source Source
	name   string // of the file that has this content
	head   []byte // the first block

	r           io.Reader
	block, rest []byte // converted but unread, and not converted yet
	lines       int    // line ends in all converted blocks
	err         error  // Read repeats it, because a decoder of JSON can ignore it once
	hasEnded    bool
	usesCR      bool
}

// newContent returns an error for binary data and for a web page, which a server sends instead of the list if it wants
// a sign-in.
func (s Source) newContent(packed io.Reader) (*content, error) {
	const useList = "use text, CSV, MISP or STIX, also in gzip, bzip2, zstd or ZIP"
	r, name, err := s.unpack(s.limited(packed, maxFile, "bytes"))
	if err != nil {
		return nil, err
	}
	start, r, err := peek(r)
	if err != nil {
		return nil, s.readError(err)
	}
	if err := textfile.Check(start); err != nil {
		return nil, fault.New(fault.Invalid, "%s: %v", s.Name(), err)
	}
	c := &content{source: s, name: name, r: textfile.NewReader(s.limited(r, maxFile, "bytes"))}
	if err := c.fill(); err != nil {
		return nil, err
	}
	c.head = c.block
	switch start := c.head[:min(len(c.head), sniffLength)]; {
	case bytes.HasPrefix(start, []byte("%PDF")):
		return nil, fault.New(fault.Invalid, "%s is not text but PDF: %s", s.Name(), useList)
	case bytes.IndexByte(start, 0) >= 0:
		return nil, fault.New(fault.Invalid, "%s is not text, because line %d has a NUL byte: %s", s.Name(),
			lineAt(start, bytes.IndexByte(start, 0)), useList)
	case markup.Match(start):
		return nil, fault.New(fault.Invalid, "%s is a web page or XML, not a list: check the address and the credentials",
			s.Name())
	}
	return c, nil
}

// fill appends the next block. It ends with a line, or inside a very long line with a character.
func (c *content) fill() error {
	buffer := bytes.NewBuffer(slices.Clone(c.rest))
	n, err := buffer.ReadFrom(io.LimitReader(c.r, blockSize))
	if err != nil {
		return c.source.readError(err)
	}
	if c.hasEnded = n < blockSize; c.hasEnded && bytes.HasSuffix(buffer.Bytes(), []byte(string(utf8.RuneError))) {
		return fault.New(fault.Invalid, "%s is incomplete: it ends inside a character", c.source.Name())
	}
	data := buffer.Bytes()
	if c.usesCR || c.lines == 0 && bytes.IndexByte(data, '\n') < 0 && bytes.IndexByte(data, '\r') >= 0 {
		c.usesCR, data = true, bytes.ReplaceAll(data, []byte("\r"), newline)
	}
	end := bytes.LastIndexByte(data, '\n') + 1
	if c.hasEnded {
		end = len(data)
	} else if end == 0 || c.head == nil && end < sniffLength { // the head must show the format
		for end = len(data) - 1; end > len(data)-utf8.UTFMax && !utf8.RuneStart(data[end]); {
			end--
		}
	}
	c.block, c.rest = append(c.block, cleanText(data[:end])...), data[end:]
	c.lines += bytes.Count(data[:end], newline)
	return nil
}

var newline = []byte("\n")

// line returns the number of the next line, from 1.
func (c *content) line() int { return 1 + c.lines - bytes.Count(c.block, newline) }

// Read implements [io.Reader].
func (c *content) Read(p []byte) (int, error) {
	for len(c.block) == 0 {
		if c.hasEnded || c.err != nil {
			return 0, cmp.Or(c.err, io.EOF)
		}
		c.err = c.fill()
	}
	n := copy(p, c.block)
	c.block = c.block[n:]
	return n, nil
}

// eachBlock calls read with whole lines and the number of the first one, until the content ends. It gets the lines that
// it returns again, with further ones.
func (c *content) eachBlock(read func(lines []byte, first int) (unread []byte, err error)) (err error) {
	for ; err == nil; err = c.fill() {
		switch {
		case c.lines > maxLines:
			return c.source.exceeds(maxLines, "lines")
		case c.hasEnded || bytes.HasSuffix(c.block, newline):
			if c.block, err = read(c.block, c.line()); err != nil || c.hasEnded {
				return err
			}
		case len(c.block) > maxPart:
			return c.source.exceeds(maxPart, "bytes in one line")
		}
	}
	return err
}

// cleanText returns a text without colours, in which invalid UTF-8 is read as Windows-1252.
func cleanText(data []byte) []byte {
	if bytes.IndexByte(data, '\x1b') >= 0 {
		data = colourCode.ReplaceAll(data, nil)
	}
	return textfile.Repair(data)
}
