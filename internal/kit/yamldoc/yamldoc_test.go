package yamldoc_test

import (
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/kit/yamldoc"
)

func TestErrorNamesInvisibleCause(t *testing.T) {
	for text, want := range map[string]string{
		"a: 1\n# B\xFCro\n": "line 2 has another encoding", "a:\n\tb: 1\n": "line 2 is indented with a tab",
		"a:\u00A01\nb: 2\n": "line 1 has a no-break space", "a\x00:\x00": "without a byte order mark",
	} {
		if _, err := yamldoc.Parse(strings.NewReader(text), "f"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
}
