package console

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestPartialAnswerHasItsReason(t *testing.T) {
	k := New(Config{Now: time.Now})
	got := k.newAnswer(federation.Found{State: federation.SearchPartial}, nil, searchPeriod{}).Text
	if want := "Partial: counted the newest 1,000 matches"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
