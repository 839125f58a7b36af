package policyfile_test

import (
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/sharing/policyfile"
)

func TestMuteRuleWithOriginIsRejected(t *testing.T) {
	_, err := policyfile.ReadRules([]byte("name: p\nmute: [{origin: lisbon, title: Scan, reason: noise, until: 2027-01-31}]"))
	if err == nil || !strings.Contains(err.Error(), "mutes add --origin") {
		t.Errorf("got %v", err)
	}
}
