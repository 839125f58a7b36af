package dbtest

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// PolicyFiles returns the files of a policy.
func PolicyFiles() []federation.PolicyFile {
	_, sum := FileContent(1, 7)
	return []federation.PolicyFile{{Path: federation.PolicyRulesFile, SHA256: sum, Size: 7}}
}

// Publish publishes and applies a policy of this site.
func Publish(t *testing.T, s *store.Store, p federation.Policy, at time.Time) federation.PolicyBody {
	t.Helper()
	data, sum := FileContent(1, 7)
	if err := Upload(t, s, NewID(t), data, sum, at); err != nil {
		t.Fatal(err)
	}
	e := Must(s.PublishPolicy(t.Context(), Own.ID, "baseline", PolicyFiles(), at))(t)
	if err := s.ApplyPolicy(t.Context(), e, p.Canonical(), at); err != nil {
		t.Fatal(err)
	}
	body, _ := e.Policy()
	return body
}
