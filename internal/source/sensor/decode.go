package sensor

import (
	"bufio"
	"bytes"
	"io"

	"github.com/auroramesh/auroramesh/internal/kit/compression"
	"github.com/auroramesh/auroramesh/internal/kit/textfile"
	"github.com/auroramesh/auroramesh/shared/fault"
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
	if len(head) < 2 || (bytes.IndexByte([]byte("{[< \t\r\n"), head[0]) >= 0 && head[1] != 0) {
		return nil, nil //nolint:nilnil // plain text is no error
	}
	head, _ = r.Peek(compression.HeadSize)
	if textfile.IsUTF16(head) {
		return textfile.NewReader(r), nil
	}
	if err := textfile.Check(head); err != nil {
		return nil, fault.New(fault.Invalid, "%v", err)
	}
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

// asUTF8 is [textfile.Repair]. Versions up to 0.3.0 leave the text unchanged.
func asUTF8(text []byte, v version) []byte {
	if v > version040 {
		return text
	}
	return textfile.Repair(text)
}
