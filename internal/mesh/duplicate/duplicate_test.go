package duplicate

import (
	"testing"
)

func TestMachineGivesUpOnlyForSignedAnswerOfOlderOne(t *testing.T) {
	secret := []byte("same directory")
	m, other, hub := New("rome", "", secret), New("rome", "", secret), New("rome", "", []byte("guessed"))
	m.since.Store(20)
	for name, c := range map[string]struct {
		message []byte
		want    bool
	}{
		"older":        {other.answer(m.question(), 10), true},
		"younger":      {other.answer(m.question(), 30), false},
		"changed time": {append([]byte("1"), other.answer(m.question(), 30)[1:]...), false},
		"forged":       {hub.answer(m.question(), 10), false},
		"repeated":     {other.answer(New("rome", "", secret).question(), 10), false},
		"question":     {other.question(), false},
	} {
		if got := m.isFromOlder(c.message); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}
