package released_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"
)

// purpose is the purpose of a change that users of a released version can notice. A listed change may only correct a
// wrong result or stop a leak; anything else is a break to repair.
type purpose int

const (
	correctsResult purpose = iota + 1
	stopsLeak
)

// changes contains deliberate changes by name.
type changes map[string]struct {
	purpose purpose
	reason  string // the wrong result or the leak
}

// accepted returns the names that may differ from the release.
func (r *release) accepted(t *testing.T, deliberate map[string]changes, released map[string][]string) map[string]bool {
	t.Helper()
	names, err := r.acceptedNames(deliberate[r.version], released[r.version])
	if err != nil {
		t.Fatal(err)
	}
	return names
}

// acceptedNames is [release.accepted] with an error for an entry that violates the rule for changes. No later release
// can have broken the newest one, so the comparison with it rejects each new break.
func (r *release) acceptedNames(deliberate changes, released []string) (map[string]bool, error) {
	names := map[string]bool{}
	for name, c := range deliberate {
		if c.purpose != correctsResult && c.purpose != stopsLeak || c.reason == "" {
			return nil, fmt.Errorf("%s: name the wrong result or the leak, or repair the break", name)
		}
		names[name] = true
	}
	for _, name := range released {
		if r == newest {
			return nil, fmt.Errorf("%s: no release contains this break, so repair it", name)
		}
		names[name] = true
	}
	return names, nil
}

// reportBreaks lets the test fail for each break that is not accepted, and for each accepted name without a break. A
// break begins with its name and a colon.
func reportBreaks(t *testing.T, breaks []string, accepted map[string]bool) {
	t.Helper()
	unchanged := maps.Clone(accepted)
	for _, b := range breaks {
		name, _, _ := strings.Cut(b, ": ")
		delete(unchanged, name)
		if !accepted[name] {
			t.Error(b)
		}
	}
	for name := range unchanged {
		t.Errorf("%s is listed as a change, but has not changed", name)
	}
}

func TestListedChangeMustCorrectResultOrStopLeak(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		of         *release
		deliberate changes
		released   []string
		want       bool
	}{
		{newest, changes{"x": {correctsResult, "the total was too low"}}, nil, true},
		{newest, changes{"x": {stopsLeak, "it contained red values"}}, nil, true},
		{newest, changes{"x": {reason: "the new name is shorter"}}, nil, false},
		{newest, changes{"x": {purpose: stopsLeak}}, nil, false},
		{newest, nil, []string{"x"}, false},
		{releases[0], nil, []string{"x"}, true},
	} {
		if names, err := c.of.acceptedNames(c.deliberate, c.released); names["x"] != c.want || (err == nil) != c.want {
			t.Errorf("%v and %v of %s: got %v, %v", c.deliberate, c.released, c.of.version, names, err)
		}
	}
}
