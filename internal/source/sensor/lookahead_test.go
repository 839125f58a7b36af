package sensor_test

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/auroramesh/auroramesh/internal/source/sensor"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// listOf returns n records of about 2 KB with commas between them.
func listOf(n int) string {
	record := `{"title":"t","severity":"high","source":"s","description":"` + strings.Repeat("x", 2000) + `"}`
	return strings.Join(slices.Repeat([]string{record}, n), ",")
}

// labelsOf describes the records by their labels, such as "3 red, 1 amber".
func labelsOf(records iter.Seq2[sensor.Record, error]) string {
	var runs []string
	var last string
	var n int
	for rec, err := range records {
		kind := "error"
		if err == nil && rec.Alert != nil {
			kind = string(rec.Alert.TLP.OrDefault())
		}
		if strings.Contains(rec.Warning, "end of the document") {
			kind += " with a warning"
		}
		if kind != last {
			last, n = kind, 0
			runs = append(runs, "")
		}
		n++
		runs[len(runs)-1] = fmt.Sprint(n, " ", kind)
	}
	return strings.Join(runs, ", ")
}

func TestLabelAfterListAppliesToItsRecords(t *testing.T) {
	temporary := t.TempDir()
	t.Setenv("TMPDIR", temporary)
	ways := map[string]func(text string) iter.Seq2[sensor.Record, error]{
		"file": func(text string) iter.Seq2[sensor.Record, error] {
			return sensor.Read(strings.NewReader(text), sensor.Options{})
		},
		"pipe": func(text string) iter.Seq2[sensor.Record, error] {
			return sensor.Read(iotest.DataErrReader(iotest.HalfReader(strings.NewReader(text))), sensor.Options{})
		},
		"gzip": func(text string) iter.Seq2[sensor.Record, error] {
			var packed bytes.Buffer
			w := gzip.NewWriter(&packed)
			_, err := io.WriteString(w, text)
			if err := errors.Join(err, w.Close()); err != nil {
				t.Fatal(err)
			}
			return sensor.Read(&packed, sensor.Options{})
		},
		"request": func(text string) iter.Seq2[sensor.Record, error] {
			l, err := sensor.Load(t.Context(), strings.NewReader(text), sensor.Options{}, 10000, func(int) error { return nil })
			if err != nil {
				t.Fatal(err)
			}
			return l.Read(t.Context())
		},
	}
	const long = 700 // records, which do not fit into memory
	short, red := `{"alerts":[`+listOf(2)+`]}`, `{"alerts":[`+listOf(long)+`],"tlp":"red"}`
	for name, c := range map[string]struct{ text, want string }{
		"no label":        {short, "2 amber"},
		"red":             {`{"alerts":[` + listOf(2) + `],"tlp":"red"}`, "2 red"},
		"outer object":    {`{"hits":{"hits":[` + listOf(2) + `],"n":2},"meta":{"tags":["TLP:RED"]}}`, "2 red"},
		"wider label":     {`{"meta":{"tlp":"red"},"resources":[` + listOf(2) + `],"tlp":"clear"}`, "2 red"},
		"title":           {`{"alerts":[` + listOf(2) + `],"title":"TLP:RED"}`, "2 amber"},
		"other documents": {short + "\n" + red + "\n" + short + "\n" + red, "2 amber, 700 red, 2 amber, 700 red"},
		"truncated list":  {`{"alerts":[` + listOf(long) + `,{"title":`, "700 amber+strict with a warning, 1 error"},
		"truncated end":   {`{"alerts":[` + listOf(2) + `],"tlp":"r`, "2 amber+strict with a warning, 1 error"},
		"invalid end":     {`{"alerts":[` + listOf(2) + `],tlp:red}`, "2 amber+strict with a warning"},
		"truncated array": {`[` + listOf(2), "2 amber, 1 error"},
	} {
		for way, read := range ways {
			if got := labelsOf(read(c.text)); got != c.want {
				t.Errorf("%s from a %s: got %s, want %s", name, way, got, c.want)
			}
		}
	}
	if files, err := os.ReadDir(temporary); err != nil || len(files) > 0 {
		t.Errorf("temporary files remain: %v, %v", files, err)
	}
}

func TestListThatIsResumedGetsLabelAfterIt(t *testing.T) {
	text := `{"alerts":[` + listOf(2) + `],"tlp":"red"}`
	from := sensor.Position{Offset: int64(len(`{"alerts":[` + listOf(1))), Shape: sensor.List, Depth: 1}
	if got := lastAlert(t, text[from.Offset:], sensor.Options{From: from}).Alert.TLP; got != federation.TLPRed {
		t.Errorf("got the label %s, want red", got)
	}
}

// The list of a followed file is read again after the next start, and must not count as truncated.
func TestInterruptedListGivesNoRecords(t *testing.T) {
	r := io.MultiReader(strings.NewReader(`{"alerts":[`+listOf(3)), iotest.ErrReader(context.Canceled))
	if got := labelsOf(sensor.Read(r, sensor.Options{})); got != "1 error" {
		t.Errorf("got %s, want only the error", got)
	}
}
