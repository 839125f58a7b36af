//go:build linux

package faults_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

// shortenAtOnce is the number of shorter histories that run at the same time.
const shortenAtOnce = 4

// shorten removes ever smaller parts of a history as long as it fails. firstFailing returns the index of a candidate
// that fails, or -1. The last step stays.
func shorten(h history, firstFailing func(candidates []history) int) history {
	for size := (len(h) + shortenAtOnce - 1) / shortenAtOnce; size > 0; size /= 2 {
		for from := 0; from < len(h)-1; {
			var candidates []history
			for at := from; at < len(h)-1 && len(candidates) < shortenAtOnce; at += size {
				candidates = append(candidates, slices.Delete(slices.Clone(h), at, min(at+size, len(h)-1)))
			}
			if i := firstFailing(candidates); i >= 0 {
				h = candidates[i]
				from += i * size
			} else {
				from += len(candidates) * size
			}
		}
	}
	return h
}

// about returns the history without the steps on the alerts, cases and values that a finding does not name.
func (h history) about(finding string) history {
	named := markedText.FindAllString(finding, -1)
	for _, s := range h {
		if s.alert != "" && slices.Contains(named, s.text) {
			named = append(named, s.alert)
		}
	}
	return slices.DeleteFunc(slices.Clone(h), func(s step) bool {
		subjects := []string{s.alert, s.inCase, s.value}
		if s.is("raise", "case", "watch", "import") {
			subjects = []string{s.text}
		}
		isNamed := slices.ContainsFunc(subjects, func(subject string) bool { return slices.Contains(named, subject) })
		return strings.Join(subjects, "") != "" && !isNamed
	})
}

func promiseOf(finding string) string {
	promise, _, _ := strings.Cut(finding, ":")
	return promise
}

// TestShortenHistory is a command. It prints each shorter history that breaks the same promise, so you can end it
// early.
func TestShortenHistory(t *testing.T) {
	path := os.Getenv("AURORAMESH_FAULTS_HISTORY")
	if path == "" {
		t.Skip("set AURORAMESH_FAULTS_HISTORY to the file of a history that fails")
	}
	build, h := wanted(t).auroramesh, readHistory(t, path)
	finding := ""
	firstFailing := func(candidates []history) int {
		outcomes := make([]outcome, len(candidates))
		t.Run("round", func(t *testing.T) {
			for i, c := range candidates {
				t.Run(fmt.Sprint(len(c), " steps"), func(t *testing.T) {
					t.Parallel()
					outcomes[i] = play(t, c, build, false)
				})
			}
		})
		for i, o := range outcomes {
			same := slices.IndexFunc(o.wrong, func(w string) bool { return finding == "" || promiseOf(w) == promiseOf(finding) })
			if same >= 0 {
				finding = o.wrong[same]
				t.Logf("these %d steps fail:\n# %s\n%s", len(candidates[i]), finding, candidates[i])
				return i
			}
		}
		return -1
	}
	if firstFailing([]history{h}) < 0 {
		t.Fatal("the history has passed this time")
	}
	if focused := h.about(finding); firstFailing([]history{focused}) == 0 {
		h = focused
	}
	t.Logf("the shortest history:\n%s", shorten(h, firstFailing))
}

func TestShortenKeepsOnlyStepsThatFailureNeeds(t *testing.T) {
	h := drawHistory(1)
	raise := h[slices.IndexFunc(h, func(s step) bool { return s.is("raise") })]
	note := h[slices.IndexFunc(h, func(s step) bool { return s.is("note") })]
	got := shorten(h, func(candidates []history) int {
		return slices.IndexFunc(candidates, func(c history) bool {
			return slices.Contains(c, raise) && slices.Contains(c, note)
		})
	})
	if want := (history{raise, note, h[len(h)-1]}); !slices.Equal(got, want) {
		t.Errorf("the result is\n%swant\n%s", got, want)
	}
}
