package output

import (
	"io"
	"strconv"
	"strings"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// MuteTable returns a table of mute rules.
func MuteTable(w io.Writer, rules []federation.MuteRule) *Table {
	t := NewTable(w, "HIDES", "REASON", "UNTIL", "ADDED BY", "HIDDEN", "ID")
	for _, r := range rules {
		until, by := r.Until, Person(r.Person, r.Verified)
		if r.Policy > 0 {
			by = "policy " + strconv.FormatInt(r.Policy, 10)
		}
		t.Row(DescribeMute(r.NewMuteRule), Short(r.Reason, 60), Stamp(&until), by, strconv.Itoa(r.Hidden), r.ID)
	}
	return t
}

// DescribeMute returns the fields that an alert must match, for example "source=suricata asset=scan-02".
func DescribeMute(n federation.NewMuteRule) string {
	var fields []string
	for _, f := range n.Fields() {
		fields = append(fields, f.Name+"="+Short(f.Pattern, 60))
	}
	if n.HasLimit() {
		fields = append(fields, "max_severity="+string(n.MaxSeverity))
	}
	return strings.Join(fields, " ")
}
