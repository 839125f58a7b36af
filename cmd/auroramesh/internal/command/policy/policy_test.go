package policy

import (
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestTriedPolicyShowsItsChanges(t *testing.T) {
	changes := []federation.PolicyChange{{Part: "gate", Text: "source lab is excluded"}, {Part: "sensor_files", Text: "a.rules", Removed: true}}
	for want, tried := range map[string]ask.TriedPolicy{
		"\n\nRules:\n+ gate: source lab is excluded\n- sensor_files: a.rules\n":                 {Changes: changes},
		"\n\nChanges from policy 3:\n+ gate: source lab is excluded\n- sensor_files: a.rules\n": {Changes: changes, Replaces: 3},
		"\n\nNo changes from policy 3.\n":                                                       {Replaces: 3},
		"\n\nThe policy has no rules.\n":                                                        {},
	} {
		var got strings.Builder
		if err := triedTable(&got, tried); err != nil || !strings.HasSuffix(got.String(), want) {
			t.Errorf("%v\n got: %s\nwant: %s", err, got.String(), want)
		}
	}
}
