package console

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestRawLogBecomesFieldsInTheirOrder(t *testing.T) {
	for text, want := range map[string][]recordField{
		`{"z":9007199254740993,"dns":{"answers":[{"rdata":"a.example"},true]},"none":null,"empty":"","list":[]}`: {
			{"z", "9007199254740993"}, {"dns.answers[0].rdata", "a.example"}, {"dns.answers[1]", "true"},
		},
		`CEF:0|Acme|Guard|1|7|Attack|8|src=10.0.0.1 msg=a\=b c`: {
			{"deviceProduct", "Guard"}, {"deviceVendor", "Acme"}, {"deviceVersion", "1"}, {"msg", "a=b c"},
			{"name", "Attack"}, {"severity", "8"}, {"signatureId", "7"}, {"src", "10.0.0.1"},
		},
		"Failed password for root": nil,
		`{"a":"cut… [cut: the rec`: nil,
	} {
		if got := newRawRecord(text); !slices.Equal(got.Fields, want) || got.Text != text {
			t.Errorf("%s: got %q, want %q", text, got.Fields, want)
		}
	}
}

func TestTableOfLargeRawLogIsLimited(t *testing.T) {
	r := newRawRecord(fmt.Sprintf(`{%q:[%s1]}`, strings.Repeat("k", 5000), strings.Repeat("1,", maxRecordFields+4)))
	if len(r.Fields) != maxRecordFields || r.Omitted != 5 {
		t.Fatalf("%d fields, %d omitted", len(r.Fields), r.Omitted)
	}
	if name := r.Fields[7].Name; len([]rune(name)) > maxFieldName || !strings.HasSuffix(name, "[7]") {
		t.Errorf("the name is %q", name)
	}
}
