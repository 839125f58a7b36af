package uuids_test

import (
	"testing"
	"uuid"

	"github.com/auroramesh/auroramesh/internal/kit/uuids"
)

// Stored IDs are derived from names, so they must never change. The example is in appendix A.4 of RFC 9562.
func TestOfNameGivesExampleOfStandard(t *testing.T) {
	domains := uuid.MustParse("6ba7b810-9dad-11d1-80b4-00c04fd430c8")
	const want = "2ed6657d-e927-568b-95e1-2665a8aea6a2"
	if got := uuids.OfName(domains, []byte("www.example.com")).String(); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
