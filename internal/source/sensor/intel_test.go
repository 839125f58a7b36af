package sensor

import (
	"slices"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestDeletedAndNegatedValuesAreOnlyIOCsOfReleasedVersion(t *testing.T) {
	const bad, good = `{"type":"domain","value":"bad.example","to_ids":true}`, `{"type":"domain","value":"good.example","to_ids":true`
	want := []federation.IOC{{Type: federation.Domain, Value: "bad.example"}}
	for _, text := range []string{
		mispEvent(bad + "," + good + `,"deleted":true}`),
		`{"Event":{"info":"x","uuid":"1","Object":[{"Attribute":[` + bad + `]},{"deleted":"1","Attribute":[` + good + `}]}]}}`,
		plainRecords["stix"] + `,"pattern":"[domain-name:value = 'bad.example' AND domain-name:value != 'good.example']"}`,
		plainRecords["stix"] + `,"pattern":"[hostname:value NOT = 'good.example'] FOLLOWEDBY [hostname:value = 'bad.example']"}`,
	} {
		for r, err := range Read(strings.NewReader(text), Options{}) {
			if err != nil || r.Alert == nil || r.Former == nil {
				t.Fatalf("%s: got %+v, %v", text, r, err)
			}
			if !slices.Equal(r.Alert.IOCs.Items, want) || len(r.Former.IOCs.Items) != 2 {
				t.Errorf("%s: got %v, formerly %v", text, r.Alert.IOCs.Items, r.Former.IOCs.Items)
			}
		}
	}
}
