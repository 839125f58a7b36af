package sensor

import (
	"bufio"
	"bytes"
	"compress/bzip2"
	"compress/gzip"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/zstd"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/auroramesh/auroramesh/shared/fault"
)

// bufferSize is the size of read buffers in bytes.
const bufferSize = 64 << 10

// compression is a format in which files are compressed or archived.
type compression struct {
	name  string
	magic string // the first bytes of a file
	// open returns the decompressed content. It is nil if the format is not supported.
	open func(r io.Reader, maxWindow uint64) (io.Reader, error)
	// memory is the number of bytes that the result of open needs, with a window of at most smallWindow.
	memory int
}

var compressions = []compression{
	{"gzip", "\x1F\x8B", func(r io.Reader, _ uint64) (io.Reader, error) { return gzip.NewReader(r) }, 128 << 10},
	{"bzip2", "BZh", func(r io.Reader, _ uint64) (io.Reader, error) { return bzip2.NewReader(r), nil }, 4 << 20},
	{"zstd", "\x28\xB5\x2F\xFD", openZstd, smallWindow + 2<<20},
	{"xz", "\xFD7zXZ\x00", nil, 0},
	{"lz4", "\x04\x22\x4D\x18", nil, 0},
	{"ZIP", "PK\x03\x04", nil, 0},
	{"7-Zip", "7z\xBC\xAF\x27\x1C", nil, 0},
	{"Parquet", "PAR1", nil, 0},
}

// maxMagic is the length of the longest magic in bytes.
const maxMagic = 6

// Limits of the window of zstd in bytes. The window is the text that the decompressor keeps in memory.
const (
	largeWindow = 128 << 20 // zstd needs it with --ultra or --long
	smallWindow = 8 << 20   // enough for all other options, and the limit for HTTP in RFC 9659
)

// openZstd decompresses on the goroutine of the caller, so that the result needs no Close.
func openZstd(r io.Reader, maxWindow uint64) (io.Reader, error) {
	return zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true),
		zstd.WithDecoderMaxWindow(maxWindow))
}

func compressionOf(head []byte) (compression, bool) {
	for _, c := range compressions {
		if bytes.HasPrefix(head, []byte(c.magic)) {
			return c, true
		}
	}
	return compression{}, false
}

// Compression returns the name of the format in which a file is compressed, such as "gzip", or an empty string.
// [Read] decompresses gzip, bzip2 and zstd, but only from the start of the file. Such a file does not grow, so there is
// no reason to follow it with [Tail].
func Compression(file io.ReaderAt) (string, error) {
	head := make([]byte, maxMagic)
	n, err := file.ReadAt(head, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return "", err
	}
	c, _ := compressionOf(head[:n])
	return c.name, nil
}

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
	head, _ = r.Peek(maxMagic)
	c, ok := compressionOf(head)
	switch {
	case !ok:
		return nil, nil //nolint:nilnil // plain text is no error
	case c.open == nil:
		return nil, fault.New(fault.Invalid, "%s is not supported: extract the file first, or use gzip, bzip2 or zstd",
			c.name)
	}
	window := uint64(largeWindow)
	if reserve != nil {
		if err := reserve(c.memory); err != nil {
			return nil, err
		}
		window = smallWindow
	}
	content, err := c.open(r, window)
	if err != nil {
		return nil, fault.New(fault.Invalid, "damaged %s file: %v", c.name, err)
	}
	return &decompressor{content, c.name}, nil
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

// decompressor reads decompressed data and adds the format to its errors.
type decompressor struct {
	content io.Reader
	format  string
}

// Read implements io.Reader.
func (d *decompressor) Read(p []byte) (int, error) {
	n, err := d.content.Read(p)
	switch {
	case errors.Is(err, zstd.ErrWindowSizeExceeded), errors.Is(err, zstd.ErrDecoderSizeExceeded):
		err = fault.New(fault.Unsupported, "the window of zstd is too large: compress without --long and --ultra")
	case err != nil && !errors.Is(err, io.EOF):
		err = fmt.Errorf("damaged or incomplete %s file: %w", d.format, err)
	}
	return n, err
}
