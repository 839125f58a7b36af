package sensor

import (
	"bufio"
	"bytes"
	"io"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/auroramesh/auroramesh/internal/kit/compression"
)

// bufferSize is the size of read buffers in bytes.
const bufferSize = 64 << 10

// decode returns the text of r in UTF-8 and without compression. encoded reports whether r was compressed or in UTF-16.
// maxBytes limits the text, unless it is 0. decode calls reserve, unless it is nil, with the memory of a decompressor.
func decode(r io.Reader, maxBytes int64, reserve func(int) error) (text io.Reader, encoded bool, err error) {
	const maxLayers = 3 // such as UTF-16 in gzip
	for range maxLayers {
		// A layer can be far longer than the text inside it. With UTF-16, it is twice as long.
		b := bufio.NewReaderSize(limited(r, 2*maxBytes+min(maxBytes, bufferSize)), bufferSize)
		inner, err := decodeLayer(b, reserve)
		if err != nil {
			return nil, false, err
		}
		if inner == nil {
			return limited(b, maxBytes), encoded, nil
		}
		r, encoded = inner, true
	}
	return limited(r, maxBytes), encoded, nil
}

// decodeLayer returns the content of r without its outermost encoding, or nil if r is plain text.
func decodeLayer(r *bufio.Reader, reserve func(int) error) (io.Reader, error) {
	// Peek waits until a growing file has enough bytes, and the shortest record has two.
	head, _ := r.Peek(2) // the reader keeps the error for its next call
	if order, ok := utf16Order(head); ok {
		return transform.NewReader(r, unicode.UTF16(order, unicode.UseBOM).NewDecoder()), nil
	}
	if len(head) == 0 || bytes.IndexByte([]byte("{[< \t\r\n"), head[0]) >= 0 {
		return nil, nil //nolint:nilnil // plain text is no error
	}
	head, _ = r.Peek(compression.HeadSize)
	c, ok := compression.Detect(head)
	if !ok {
		return nil, nil //nolint:nilnil // plain text is no error
	}
	if reserve == nil {
		return c.NewReader(r, compression.LargeWindow)
	}
	if err := reserve(c.Memory); err != nil {
		return nil, err
	}
	return c.NewReader(r, compression.SmallWindow)
}

// utf16Order returns the byte order of a text in UTF-16, which begins with a byte order mark or with a bracket.
func utf16Order(head []byte) (order unicode.Endianness, ok bool) {
	switch string(head) {
	case "\xFF\xFE", "{\x00", "[\x00":
		return unicode.LittleEndian, true
	case "\xFE\xFF", "\x00{", "\x00[":
		return unicode.BigEndian, true
	}
	return unicode.LittleEndian, false
}

// asUTF8 returns a text in which each byte that is no valid UTF-8 is read as Windows-1252, which includes the letters
// of Latin-1. Released versions leave the text unchanged.
func asUTF8(text []byte, v version) []byte {
	if v > version040 || utf8.Valid(text) {
		return text
	}
	valid := make([]byte, 0, 2*len(text))
	for len(text) > 0 {
		c, size := utf8.DecodeRune(text)
		if size == 1 {
			c = charmap.Windows1252.DecodeByte(text[0])
		}
		valid, text = utf8.AppendRune(valid, c), text[size:]
	}
	return valid
}
