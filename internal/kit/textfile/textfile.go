// Package textfile converts the bytes of a file or a request to text in UTF-8. A byte order mark decides the encoding,
// and a text without one is in UTF-8.
package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// HeadSize is the number of bytes that [Check], [IsUTF16] and [MarkSize] need.
const HeadSize = 4

// ErrNoMark is the error for a text that cannot be converted.
var ErrNoMark = errors.New("the text is in UTF-16 without a byte order mark: save it as UTF-8")

func decoder() transform.Transformer { return unicode.BOMOverride(transform.Nop) }

// NewReader returns the text of r without its byte order mark.
func NewReader(r io.Reader) io.Reader { return transform.NewReader(r, decoder()) }

// Convert returns the text in data without its byte order mark.
func Convert(data []byte) []byte {
	text, _, _ := transform.Bytes(decoder(), data) // never fails: it replaces invalid UTF-16 with U+FFFD
	return text
}

// Check returns [ErrNoMark] if a text begins with two ASCII characters in UTF-16.
func Check(head []byte) error {
	if len(head) < HeadSize {
		return nil
	}
	isEvenZero := head[0] == 0 && head[2] == 0
	isOddZero := head[1] == 0 && head[3] == 0
	if isEvenZero != isOddZero && bytes.Count(head[:HeadSize], []byte{0}) == HeadSize/2 {
		return ErrNoMark
	}
	return nil
}

// IsUTF16 reports whether a text begins with the mark of UTF-16, so that its offsets differ from those of its bytes.
func IsUTF16(head []byte) bool { return !bytes.HasSuffix(head, Convert(head)) }

// MarkSize returns the size of the mark with which a text in UTF-8 begins, or 0.
func MarkSize(head []byte) int {
	if IsUTF16(head) {
		return 0
	}
	return len(head) - len(Convert(head))
}

// Decode is [Convert] with the error of [Check].
func Decode(data []byte) ([]byte, error) { return Convert(data), Check(data) }

// Read returns the text of a file.
func Read(path string) ([]byte, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	text, err := Decode(data)
	if err != nil {
		return nil, &os.PathError{Op: "read", Path: path, Err: err}
	}
	return text, nil
}

// ReadSecret returns the text of a file without the spaces around it. An empty file is an error.
func ReadSecret(path string) (string, error) {
	data, err := Read(path)
	if err != nil {
		return "", err
	}
	text := strings.TrimSpace(string(data))
	if text == "" {
		return "", fmt.Errorf("the file %s is empty", path)
	}
	return text, nil
}

// AppendWindows1252 appends data, each byte of which is a character of Windows-1252. This includes Latin-1.
func AppendWindows1252(text, data []byte) []byte {
	for _, c := range data {
		text = utf8.AppendRune(text, charmap.Windows1252.DecodeByte(c))
	}
	return text
}

// Repair returns a text in which each byte that is no valid UTF-8 is read as Windows-1252. The hashes by which a site
// recognises stored records depend on this.
func Repair(data []byte) []byte {
	if utf8.Valid(data) {
		return data
	}
	text := make([]byte, 0, 2*len(data))
	for len(data) > 0 {
		_, size := utf8.DecodeRune(data)
		if size == 1 {
			text = AppendWindows1252(text, data[:1])
		} else {
			text = append(text, data[:size]...)
		}
		data = data[size:]
	}
	return text
}
