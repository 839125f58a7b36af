package siteclient

import (
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/shared/fault"
)

func TestAmbiguousEndListsCandidates(t *testing.T) {
	titles := map[string]string{"1-1abcdef": "Worm", "2-2abcdef": "Scan"}
	_, err := OnlyID("case", "abcdef", titles)
	if !fault.Is(err, fault.Conflict) || !strings.HasSuffix(err.Error(), "1-1abcdef  Worm\n  2-2abcdef  Scan") {
		t.Errorf("got %v", err)
	}
	if id, err := OnlyID("case", "2ABCDEF", map[string]string{"2-2abcdef": "Scan"}); id != "2-2abcdef" {
		t.Errorf("got %q, %v", id, err)
	}
	if _, err := OnlyID("case", "3abcdef", nil); !fault.Is(err, fault.NotFound) {
		t.Errorf("got %v", err)
	}
}
