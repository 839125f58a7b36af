package textfile_test

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"testing/iotest"

	"github.com/auroramesh/auroramesh/internal/kit/textfile"
)

func TestMarkDecidesEncoding(t *testing.T) {
	for _, c := range []struct {
		name, data string
		isUTF16    bool
		markSize   int
	}{
		{"UTF-8", "ä=1", false, 0},
		{"UTF-8 with a mark", "\xEF\xBB\xBFä=1", false, 3},
		{"little endian", "\xFF\xFE\xE4\x00=\x001\x00", true, 0},
		{"big endian", "\xFE\xFF\x00\xE4\x00=\x001", true, 0},
	} {
		data := []byte(c.data)
		text, err := textfile.Decode(data)
		streamed, errStream := io.ReadAll(textfile.NewReader(iotest.OneByteReader(bytes.NewReader(data))))
		if string(text) != "ä=1" || string(streamed) != "ä=1" || err != nil || errStream != nil {
			t.Errorf("%s: got %q, %v, and as a stream %q, %v", c.name, text, err, streamed, errStream)
		}
		if head := data[:3]; textfile.IsUTF16(head) != c.isUTF16 || textfile.MarkSize(head) != c.markSize {
			t.Errorf("%s: IsUTF16 is %t, and MarkSize %d", c.name, textfile.IsUTF16(head), textfile.MarkSize(head))
		}
	}
}

func TestUTF16WithoutMarkIsError(t *testing.T) {
	for data, want := range map[string]error{
		"a\x00=\x00": textfile.ErrNoMark, "\x00a\x00=": textfile.ErrNoMark, "\x00\x00\x00\x00{}": nil, "\x00\x00\x00{": nil, "a": nil,
	} {
		if _, err := textfile.Decode([]byte(data)); !errors.Is(err, want) {
			t.Errorf("%q: got %v, want %v", data, err, want)
		}
	}
}

func TestRepairReadsOnlyStrayBytesAsWindows1252(t *testing.T) {
	if got := textfile.Repair([]byte("ä \xE4 \x80")); string(got) != "ä ä €" {
		t.Errorf("got %q", got)
	}
}
