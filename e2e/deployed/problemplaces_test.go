//go:build linux

package deployed_test

import (
	"html"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func (m *machine) check(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

// write writes a file into the home directory, and returns its path.
func (m *machine) write(name, text string) string {
	m.t.Helper()
	path := filepath.Join(m.Home, name)
	m.check(os.WriteFile(path, []byte(text), 0o600))
	return path
}

// page returns the status and the text of a route.
func (m *machine) page(path string) (int, string) {
	m.t.Helper()
	response, err := http.Get("http://" + m.HTTPAddress + path)
	m.check(err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	m.check(err)
	return response.StatusCode, html.UnescapeString(string(body))
}

// place is a text that an output must have while a site has a problem.
type place struct {
	at         *machine
	path, text string // without a path, the output is that of doctor before its checks
}

func (p place) read() string {
	if p.path != "" {
		_, text := p.at.page(p.path)
		return text
	}
	out, err := p.at.Try("doctor")
	if err != nil {
		out += err.Error()
	}
	text, _, _ := strings.Cut(out, "CHECK")
	return text
}

// hasProblem waits until each place names a problem, calls end, and waits until none does. Both may take a minute.
func (m *machine) hasProblem(peer *machine, kind federation.ProblemKind, title string, end func()) {
	m.t.Helper()
	await := func(isNamed bool) {
		m.t.Helper()
		began, places := time.Now(), []place{
			{m, "/?part=away", title}, {m, "/wall", title}, {m, "/health", title},
			{m, "/report?to=2020-01-01T00:00", title}, // a report about today keeps the problem as an incident
			{m, "/metrics", `aurora_problems{kind="` + string(kind) + `",site="` + m.id + `"} 1`},
			{peer, "/mesh", m.id + " " + problems.Phrase(kind)}, {m, "", title},
		}
		defer func() {
			if m.t.Logf("%s: named is %t after %.0f s", kind, isNamed, time.Since(began).Seconds()); len(places) > 0 {
				_, list := m.page("/api/v1/problems")
				m.t.Logf("not yet in %q: %.300s\nproblems: %s", places[0].path, places[0].read(), list)
			}
		}()
		natstest.Within(m.t, time.Minute, "all places agree on "+title, func() bool {
			if strings.Contains(places[0].read(), places[0].text) == isNamed {
				places = slices.Delete(places, 0, 1)
			}
			return len(places) == 0
		})
	}
	await(true)
	natstest.Eventually(m.t, "only the database changes the status of /health", func() bool {
		status, text := m.page("/health")
		return (status != http.StatusOK) == (kind == problems.Database) && !strings.HasPrefix(text, `{"status":"ok"`)
	})
	end()
	await(false)
}

func (m *machine) hasNoProblem() {
	m.t.Helper()
	natstest.Within(m.t, time.Minute, m.id+" has no problem", func() bool {
		_, wall := m.page("/wall")
		return strings.Contains(wall, "The mesh has no problem") && strings.Contains(wall, "sites are connected")
	})
}
