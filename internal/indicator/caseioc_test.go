package indicator

import (
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestUnspecificIOCsAreNotSuggested(t *testing.T) {
	for want, all := range [][]string{
		{"user_agent curl/8", "ip 10.0.0.0/8", "ip 100.64.0.1", "ip ff02::1", "domain dc.local", "email a@b.corp",
			"url http://192.168.0.1:81/a", "url http://wpad/wpad.dat"},
		{"ip 198.51.100.0/24", "domain local.example", "url https://bad.example/a.local", "file_path a.local"},
	} {
		for _, text := range all {
			kind, value, _ := strings.Cut(text, " ")
			if got := SuggestedOfCase([]federation.CaseValue{{Type: kind, Value: value}}); len(got) != want {
				t.Errorf("%s: got %v, want %d IOCs", text, got, want)
			}
		}
	}
}
