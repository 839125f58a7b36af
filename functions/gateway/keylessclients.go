package gateway

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/problems"
)

const (
	// keylessProblemTime is how long a client stays a problem after its last rejected request.
	keylessProblemTime = time.Hour
	// maxKeylessClients limits the remembered clients, and maxAgent the remembered bytes of their names.
	maxKeylessClients = 100
	maxAgent          = 100
)

// keylessClients remembers the programs that were rejected because they have no key. A firewall does not tell anybody
// that it gets no block list, so the site does.
type keylessClients struct {
	mu       sync.Mutex
	rejected map[keylessClient]time.Time // the last request
}

type keylessClient struct{ route, agent string }

func keylessClientOf(r *http.Request) keylessClient {
	agent := r.UserAgent()
	return keylessClient{route: r.Pattern, agent: strings.ToValidUTF8(agent[:min(len(agent), maxAgent)], "")}
}

// reject records a rejected request, unless it comes from a browser, whose user sees the page for signing in.
func (k *keylessClients) reject(r *http.Request, now time.Time) {
	if r.Header.Get("Sec-Fetch-Site") != "" {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.expire(now)
	client := keylessClientOf(r)
	if _, isKnown := k.rejected[client]; isKnown || len(k.rejected) < maxKeylessClients {
		k.rejected[client] = now
	}
}

// accept records that the client of a request has got a credential.
func (k *keylessClients) accept(r *http.Request) {
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.rejected, keylessClientOf(r))
}

// expire deletes the clients that have given up. The caller must hold mu.
func (k *keylessClients) expire(now time.Time) {
	maps.DeleteFunc(k.rejected, func(_ keylessClient, at time.Time) bool { return now.Sub(at) > keylessProblemTime })
}

// problems returns one problem per route with a rejected client.
func (k *keylessClients) problems(now time.Time) (all []problems.Problem) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.expire(now)
	agents := map[string][]string{}
	for client := range k.rejected {
		agents[client.route] = append(agents[client.route], cmp.Or(client.agent, "a client without a name"))
	}
	for _, route := range slices.Sorted(maps.Keys(agents)) {
		slices.Sort(agents[route])
		all = append(all, problems.Problem{
			Kind: problems.KeyNeeded, Subject: strings.Trim(notInSubject.Replace(route), "-"),
			Detail: "Within the last hour, the site has rejected " + route + ", because the program has no API key.",
			Quote:  strings.Join(agents[route], "; "),
			NextStep: "If the program is yours, create a key with `" + keyCommand(routeRules[route]) +
				"`, and let the program send it.",
		})
	}
	return all
}

// notInSubject replaces the characters of a route that do not fit into the ID of a problem.
var notInSubject = strings.NewReplacer(" /", "-", "/", "-", "{", "", "}", "", "$", "")
