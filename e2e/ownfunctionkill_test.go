package e2e_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/functions"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/postgrestest"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// team answers each event with a field. One of 32 events also gets a note, which a second result would add again.
const team = `$| = 1; print /^\{"id":"[0-9a-f]{6}[0-7]0/ ? qq({"fields":{"team":"a"},"note":"b"}\n) : qq({"fields":{"team":"a"}}\n)`

func TestEachAlertHasOneResultWhileReplicasAndInvokeAreKilled(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	const half, rounds = 5000, 10
	dsn := postgrestest.Start(t)
	peer, r := primaryAndServer(t, dsn)
	env := r.Env
	others := slices.DeleteFunc(functions.Names(), func(name string) bool { return name == "invoke" })
	rest := run(t, env, append([]string{"run"}, others...)...)
	replica := []string{"functions", "run", "team", "--keep", "--", "perl", "-ne", team}
	commands := [][]string{{"run", "invoke"}, replica, {"run", "invoke"}, replica}
	victims := []process{run(t, env, commands[0]...)}
	natstest.Eventually(t, "the site runs", func() bool {
		return strings.Contains(rest.text(), "functions ready") && strings.Contains(victims[0].text(), "functions ready")
	})
	r.Run("functions", "add", "team", "--on", "alert")
	for _, args := range commands[1:] {
		victims = append(victims, run(t, env, args...))
	}
	api := client(t, r.API)
	natstest.Eventually(t, "the peer knows the site", func() bool {
		return peer.link(t, 0, "link-site-a-site-r") == federation.Healthy
	})
	definition := on("team", federation.OnAlert)
	definition.TimeoutSeconds, definition.Attempts = 3, federation.MaxFunctionAttempts
	must(api.SaveFunction(t.Context(), definition))(t)

	db, _ := connect(t, dsn)
	defer closeOrFail(t, db)
	count := func(query string) int { return must(strconv.Atoi(cells(t, db, "SELECT count(*) FROM "+query)[0]))(t) }
	random := rand.New(rand.NewPCG(1, 2))
	for round := range rounds {
		for i, c := range []*apiclient.Client{api, peer.api[0]} {
			batch := make([]federation.NewAlert, half/rounds)
			for n := range batch {
				batch[n] = federation.NewAlert{Title: fmt.Sprint(i, " ", round, " ", n), Severity: federation.High, Source: "test"}
			}
			must(c.RaiseRecords(t.Context(), batch))(t)
		}
		done := (2*round)*half/rounds + random.IntN(half/rounds)
		natstest.Eventually(t, fmt.Sprint(done, " results are stored"), func() bool { return count("function_results") >= done })
		// Each of the processes is killed. Only one replica of invoke has claimed the function.
		for _, i := range []int{round % len(victims), random.IntN(len(victims))} {
			must(0, victims[i].Process.Kill())(t)
			victims[i].finish(t)
			victims[i] = run(t, env, commands[i]...)
		}
	}
	natstest.Eventually(t, "all alerts have a result", func() bool { return count("function_results") == 2*half })
	withNote := count(`function_calls WHERE id ~ '^[0-9a-f]{6}[0-7]0'`)
	for query, want := range map[string]int{
		"alerts": 2 * half, "alert_fields": 2 * half, "function_calls WHERE state <> 'succeeded'": 0,
		"audit WHERE kind = 'function'": 2 * half, "(SELECT DISTINCT target FROM audit WHERE kind = 'function') AS t": 2 * half,
		"site_log WHERE kind = 'note'": withNote,
	} {
		if got := count(query); got != want || withNote == 0 {
			t.Errorf("%s has %d rows, want %d", query, got, want)
		}
	}
	t.Logf("%d calls were repeated after an error, and %d results have a note", count("function_calls WHERE failures > 0"), withNote)
}
