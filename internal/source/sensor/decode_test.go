package sensor

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"encoding/binary"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf16"

	"github.com/google/go-cmp/cmp"
	"github.com/klauspost/compress/zstd"

	"github.com/auroramesh/auroramesh/internal/kit/compression"
)

// bzip2Record is nativeRecord("a") with a line break, compressed with bzip2.
const bzip2Record = "QlpoOTFBWSZTWSYS2egAABVZgAAQEAQAECokn6ogACGpoZNAG1CmTEyDIwr54Rw4Q+wJd5swyo1GOagQDRLFfi7kinChIEwls9A="

func compress(t *testing.T, open func(io.Writer) io.WriteCloser, text string) string {
	t.Helper()
	var b bytes.Buffer
	w := open(&b)
	if _, err := io.WriteString(w, text); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func openGzip(w io.Writer) io.WriteCloser { return gzip.NewWriter(w) }

func inUTF16(order binary.ByteOrder, text string) string {
	var b bytes.Buffer
	_ = binary.Write(&b, order, utf16.Encode([]rune(text))) // a buffer never fails
	return b.String()
}

func TestReadDecodesCompressedFilesAndUTF16(t *testing.T) {
	text := nativeRecord("Büro 🖥") + "\n" + nativeRecord("b") + "\n"
	bzip2, err := base64.StdEncoding.DecodeString(bzip2Record)
	if err != nil {
		t.Fatal(err)
	}
	both := []string{"1 Büro 🖥", "2 b"}
	for name, c := range map[string]struct {
		in   string
		want []string
	}{
		"gzip":                 {compress(t, openGzip, text), both},
		"gzip in two parts":    {compress(t, openGzip, text[:50]) + compress(t, openGzip, text[50:]), both},
		"bzip2":                {string(bzip2), []string{"1 a"}},
		"zstd":                 {compress(t, func(w io.Writer) io.WriteCloser { z, _ := zstd.NewWriter(w); return z }, text), both},
		"UTF-16 as on Windows": {inUTF16(binary.LittleEndian, "\uFEFF"+text), both},
		"UTF-16, big-endian":   {inUTF16(binary.BigEndian, "\uFEFF"+text), both},
		"UTF-16 in gzip":       {compress(t, openGzip, inUTF16(binary.LittleEndian, "\uFEFF"+text)), both},
	} {
		t.Run(name, func(t *testing.T) {
			for how, r := range map[string]io.Reader{
				"at once": strings.NewReader(c.in), "byte by byte": iotest.OneByteReader(strings.NewReader(c.in)),
			} {
				got, err := readAll(r, Options{})
				if diff := cmp.Diff(c.want, got); diff != "" || err != nil {
					t.Errorf("%s: %v\n%s", how, err, diff)
				}
			}
			for rec := range Read(strings.NewReader(c.in), Options{}) {
				if rec.Next != (Position{}) {
					t.Errorf("a stream that cannot be resumed has the position %+v", rec.Next)
				}
			}
		})
	}
}

func TestReadNamesMissingByteOrderMark(t *testing.T) {
	for _, text := range []string{nativeRecord("a"), "CEF:0|V|P|1|1|x|5|"} {
		for _, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
			_, err := readAll(strings.NewReader(inUTF16(order, text)), Options{})
			if err == nil || !strings.Contains(err.Error(), "without a byte order mark") {
				t.Errorf("%s in %s: got %v", text, order, err)
			}
		}
	}
}

func TestReadReportsDamagedOrUnsupportedCompression(t *testing.T) {
	whole := compress(t, openGzip, nativeRecord("a")+"\n")
	for in, want := range map[string]string{
		whole[:len(whole)-4]: "reading line 2: damaged or incomplete gzip file: unexpected EOF",
		whole[:5]:            "damaged gzip file: unexpected EOF",
		"\xFD7zXZ\x00\x00":   "xz is not supported: extract the file first, or use gzip, bzip2 or zstd",
		"PK\x03\x04\x00\x00": "ZIP is not supported: extract the file first, or use gzip, bzip2 or zstd",
		"PAR1\x00\x00\x00":   "Parquet is not supported: extract the file first, or use gzip, bzip2 or zstd",
	} {
		if _, err := readAll(strings.NewReader(in), Options{}); err == nil || err.Error() != want {
			t.Errorf("%q: got %v, want %s", in, err, want)
		}
	}
}

func TestCompressionIsDetectedFromFileContent(t *testing.T) {
	for in, want := range map[string]string{
		compress(t, openGzip, ""): "gzip", "": "", "{}": "", nativeRecord("a"): "", "PK\x03\x04": "ZIP",
	} {
		if got, _ := compression.Detect([]byte(in)); got.Name != want {
			t.Errorf("%q: got %q", in, got.Name)
		}
	}
}
