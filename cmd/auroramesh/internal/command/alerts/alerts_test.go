package alerts

import (
	"strings"
	"testing"
	"unicode"

	"pgregory.net/rapid"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestAlertSheetEscapesControlCharacters(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := rapid.String().Draw(t, "s")
		var sheet strings.Builder
		if err := alertSheet(&sheet, federation.Alert{Title: s, Description: s}); err != nil {
			t.Fatal(err)
		}
		if strings.ContainsFunc(sheet.String(), func(r rune) bool { return unicode.IsControl(r) && r != '\n' }) {
			t.Fatalf("the sheet contains a control character: %q", sheet.String())
		}
	})
}

func TestStatusForScriptsOmitsThatOfOrigin(t *testing.T) {
	a := federation.Alert{Status: federation.New, Origin: &federation.Origin{Status: federation.Resolved}}
	var out strings.Builder
	forPeople, forScripts := formatStatus(&out, a), formatStatus(output.RowsOnly{Writer: &out}, a)
	if forPeople != "new, closed at origin" || forScripts != "new" {
		t.Errorf("got %q, and %q with --no-headers", forPeople, forScripts)
	}
}
