package mutes

import (
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestMuteRuleOfPolicyNamesItsPolicy(t *testing.T) {
	var got strings.Builder
	rules := []federation.MuteRule{{Person: "Ana", Verified: true}, {Person: "Ana", Verified: true, Policy: 12}}
	if err := mutesTable(&got, ask.MuteRuleList{Items: rules}); err != nil || strings.Count(got.String(), "Ana") != 1 || !strings.Contains(got.String(), "policy 12") {
		t.Errorf("%v\n%s", err, got.String())
	}
}
