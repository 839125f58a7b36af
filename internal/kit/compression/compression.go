// Package compression recognises compressed files by their first bytes, and decompresses them.
package compression

import (
	"bufio"
	"bytes"
	"compress/bzip2"
	"compress/gzip"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/zstd"

	"github.com/auroramesh/auroramesh/shared/fault"
)

// Format is a format in which files are compressed or archived.
type Format struct {
	Name string
	// Memory is the number of bytes that a reader needs with [SmallWindow]. It is 0 if the format is not supported.
	Memory int

	magic string // the first bytes of a file
	open  func(r io.Reader, maxWindow uint64) (io.Reader, error)
}

var formats = []Format{
	{"gzip", 128 << 10, "\x1F\x8B", func(r io.Reader, _ uint64) (io.Reader, error) { return gzip.NewReader(r) }},
	{"bzip2", 4 << 20, "BZh", func(r io.Reader, _ uint64) (io.Reader, error) { return bzip2.NewReader(r), nil }},
	{"zstd", SmallWindow + 2<<20, "\x28\xB5\x2F\xFD", openZstd},
	{"xz", 0, "\xFD7zXZ\x00", nil},
	{"lz4", 0, "\x04\x22\x4D\x18", nil},
	{"ZIP", 0, "PK\x03\x04", nil},
	{"7-Zip", 0, "7z\xBC\xAF\x27\x1C", nil},
	{"Parquet", 0, "PAR1", nil},
}

// HeadSize is the number of bytes that [Detect] needs.
const HeadSize = 6

// Limits of the window of zstd in bytes. The window is the text that the decompressor keeps in memory.
const (
	LargeWindow = 128 << 20 // zstd needs it with --ultra or --long
	SmallWindow = 8 << 20   // enough for all other options, and the limit for HTTP in RFC 9659
)

// Detect returns the format of a file that begins with head. It returns false if the file is not compressed.
func Detect(head []byte) (Format, bool) {
	for _, f := range formats {
		if bytes.HasPrefix(head, []byte(f.magic)) {
			return f, true
		}
	}
	return Format{}, false
}

// NewReader returns the decompressed content of r. It returns an error if the format is not supported.
func (f Format) NewReader(r io.Reader, maxWindow uint64) (io.Reader, error) {
	if f.open == nil {
		return nil, fault.New(fault.Invalid, "%s is not supported: extract the file first, or use gzip, bzip2 or zstd",
			f.Name)
	}
	content, err := f.open(r, maxWindow)
	if err != nil {
		return nil, fault.New(fault.Invalid, "damaged %s file: %v", f.Name, err)
	}
	return &reader{content, f.Name}, nil
}

// Gunzip returns the content of r, whether it is compressed with gzip or not. It reports whether it is.
func Gunzip(r io.Reader) (content io.Reader, isCompressed bool, err error) {
	buffered := bufio.NewReader(r)
	head, err := buffered.Peek(2)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, false, err
	}
	if f, _ := Detect(head); f.Name == "gzip" {
		content, err = gzip.NewReader(buffered)
		return content, true, err
	}
	return buffered, false, nil
}

// openZstd decompresses on the goroutine of the caller, so that the result needs no Close.
func openZstd(r io.Reader, maxWindow uint64) (io.Reader, error) {
	return zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true),
		zstd.WithDecoderMaxWindow(maxWindow))
}

// reader reads decompressed data and adds the format to its errors.
type reader struct {
	content io.Reader
	format  string
}

// Read implements io.Reader.
func (d *reader) Read(p []byte) (int, error) {
	n, err := d.content.Read(p)
	switch {
	case errors.Is(err, zstd.ErrWindowSizeExceeded), errors.Is(err, zstd.ErrDecoderSizeExceeded):
		err = fault.New(fault.Unsupported, "the window of zstd is too large: compress without --long and --ultra")
	case err != nil && !errors.Is(err, io.EOF):
		err = fmt.Errorf("damaged or incomplete %s file: %w", d.format, err)
	}
	return n, err
}
