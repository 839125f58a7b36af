package gateway_test

import (
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/functions/gateway"
	"github.com/auroramesh/auroramesh/shared/access"
)

// Each route needs a line in testdata/roles.txt, so that somebody has decided who may use it.
func TestEachRoleReachesExactlyItsRoutes(t *testing.T) {
	text, err := os.ReadFile("testdata/roles.txt")
	if err != nil {
		t.Fatal(err)
	}
	levels, lowest := []string{"anybody", "viewer", "analyst", "admin"}, map[string]string{}
	for line := range strings.Lines(string(text)) {
		level, pattern, _ := strings.Cut(strings.TrimSpace(line), " ")
		lowest[pattern] = level
	}
	s := startPeopleSite(t)
	sessions := []string{""}
	for _, r := range access.Roles {
		sessions = append(sessions, s.person(t, string(r), r))
	}
	const signOut = "POST /sign-out" // it ends the sessions
	patterns := append(slices.DeleteFunc(gateway.Patterns(), func(p string) bool { return p == signOut }), signOut)
	for _, pattern := range patterns {
		needed := slices.Index(levels, lowest[pattern])
		if needed < 0 && !strings.HasPrefix(pattern, "GET /assets/") {
			t.Errorf("add %s to testdata/roles.txt, with the lowest of %v that may use it", pattern, levels)
			continue
		}
		for level, session := range sessions {
			status, want := s.try(t, pattern, session), 403
			if level == 0 {
				want = 401
			}
			if level < needed && status != want || level >= needed && slices.Contains([]int{401, 403, 500}, status) {
				t.Errorf("%s returns %d to %s, but is for %s", pattern, status, levels[level], lowest[pattern])
			}
		}
	}
}

// try returns the status of a route without reading its body, which may be endless. A demand to sign in counts as 401,
// and the sign-in page itself as 200.
func (s *peopleSite) try(t *testing.T, pattern, session string) int {
	t.Helper()
	method, path, _ := strings.Cut(strings.NewReplacer("{$}", "", "{", "", "}", "").Replace(pattern), " ")
	req, err := http.NewRequestWithContext(t.Context(), method, s.url+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Cookie", session)
	res, err := noRedirect.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	switch {
	case strings.HasPrefix(res.Header.Get("Location"), "/sign-in?"):
		return 401
	case res.StatusCode == 401 && strings.HasPrefix(res.Header.Get("Content-Type"), "text/html"):
		return 200
	}
	return res.StatusCode
}
