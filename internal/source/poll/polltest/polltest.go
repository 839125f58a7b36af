// Package polltest has stand-ins for the products that a site can poll. Each follows the documentation of its vendor,
// rejects requests that differ from it, and is as awkward as the documentation allows: it has small pages, empty pages,
// tokens that expire early and a gateway that times out, and limits its rate and the depth of its pages.
package polltest

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

const (
	pageSize = 3
	// tokenUses is the number of requests after which a token has expired.
	tokenUses = 5
	// Each busyEvery-th request gets the status 429 and asks for the pause busyFor.
	busyEvery = 7
	busyFor   = 20 * time.Millisecond
	// Each timeoutEvery-th request gets the status 504.
	timeoutEvery = 20
	// MaxDepth is the number of records that the pages of one query can skip.
	MaxDepth  = 12
	tenant    = "contoso.example"
	workspace = "/subscriptions/1/resourceGroups/soc/providers/Microsoft.OperationalInsights/workspaces/main"
)

// Record is an alert of a product. Its title is "Alert ID", and its host "pc-ID".
type Record struct {
	ID               string
	Created, Updated time.Time
	Closed           bool
}

// Server is the stand-in of one product.
type Server struct {
	*httptest.Server
	Product string
	// Secret is the client secret or the API key.
	Secret string

	t       testing.TB
	mu      sync.Mutex
	records []Record
	tokens  map[string]int // the remaining uses
	counts  Counts
	busyEnd time.Time
	hook    func(http.ResponseWriter, *http.Request) bool
}

// Counts says what a stand-in has done.
type Counts struct {
	Requests, Tokens, Expired, Busy, Timeouts, EmptyPages, Details int
	// Early is the number of requests that came before the end of a pause.
	Early int
}

// Start runs the stand-in for one of the names in poll.Products until the test ends.
func Start(t testing.TB, product string) *Server {
	t.Helper()
	s := &Server{Product: product, Secret: rand.Text(), t: t, tokens: map[string]int{}}
	s.Server = httptest.NewServer(http.HandlerFunc(s.serve))
	t.Cleanup(s.Close)
	return s
}

// Source returns the fields of a source that polls the stand-in, as YAML without braces.
func (s *Server) Source() string {
	s.t.Helper()
	path, content := filepath.Join(s.t.TempDir(), "secret"), s.Secret+"\n"
	fields := "poll: " + s.Product + ", url: '" + s.URL + "', "
	switch s.Product {
	case "elastic", "opensearch":
		fields, content = fields+"headers_file: '"+path+"'", "Authorization: ApiKey "+content
	case "sentinel":
		fields += "workspace: " + workspace + ", "
		fallthrough
	case "defender":
		fields += "tenant: " + tenant + ", with: {login_url: '" + s.URL + "'}, "
		fallthrough
	default:
		fields += "client_id: site, client_secret_file: '" + path + "'"
	}
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		s.t.Fatal(err)
	}
	return fields
}

// Put adds a record, or replaces the one with its ID.
func (s *Server) Put(r Record) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r.Created, r.Updated = r.Created.UTC(), cmp.Or(r.Updated, r.Created).UTC()
	s.records = append(slices.DeleteFunc(s.records, func(o Record) bool { return o.ID == r.ID }), r)
}

// Counts returns what the stand-in has done.
func (s *Server) Counts() Counts {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.counts
}

// Intercept sets a function that sees each request first. If it returns true, it has responded.
func (s *Server) Intercept(hook func(http.ResponseWriter, *http.Request) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hook = hook
}

type object = map[string]any

func (s *Server) serve(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	hook := s.hook
	s.mu.Unlock()
	if hook != nil && hook(w, r) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Now().Before(s.busyEnd) {
		s.counts.Early++
	}
	status, body := s.respond(w.Header(), r)
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // a test may have killed the client
}

func failure(status int, text string) (int, object) {
	return status, object{"error": object{"message": text}}
}

func (s *Server) respond(h http.Header, r *http.Request) (int, object) {
	if s.counts.Requests++; s.counts.Requests%busyEvery == 0 {
		s.counts.Busy++
		if s.busyEnd = time.Now().Add(busyFor); s.Product == "crowdstrike" {
			h.Set("X-RateLimit-RetryAfter", strconv.FormatInt(s.busyEnd.UnixMilli()+1, 10))
			h.Set("Date", time.Now().UTC().Format(http.TimeFormat))
		} else {
			h.Set("Retry-After", strconv.FormatFloat(busyFor.Seconds(), 'f', -1, 64))
		}
		return failure(http.StatusTooManyRequests, "too many requests")
	}
	if s.counts.Requests%timeoutEvery == 0 {
		s.counts.Timeouts++
		return failure(http.StatusGatewayTimeout, "the server did not respond")
	}
	if strings.HasSuffix(r.URL.Path, "/token") {
		return s.token(r)
	}
	if s.Product == "elastic" || s.Product == "opensearch" {
		if r.Header.Get("Authorization") != "ApiKey "+s.Secret {
			return failure(http.StatusUnauthorized, "unable to authenticate")
		}
		return s.search(r)
	}
	token := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
	if s.tokens[token]--; s.tokens[token] < 0 {
		s.counts.Expired++
		return failure(http.StatusUnauthorized, "the token "+token+" has expired")
	}
	switch s.Product {
	case "defender":
		return s.defender(r)
	case "sentinel":
		return s.sentinel(r)
	}
	return s.crowdstrike(r)
}

func (s *Server) token(r *http.Request) (int, object) {
	status, path, scope := http.StatusOK, "/"+tenant+"/oauth2/v2.0/token", s.URL+"/.default"
	if s.Product == "crowdstrike" {
		status, path, scope = http.StatusCreated, "/oauth2/token", ""
	}
	r.Body = http.MaxBytesReader(nil, r.Body, 1<<20)
	if r.URL.Path != path || r.PostFormValue("scope") != scope || r.PostFormValue("grant_type") != "client_credentials" {
		return http.StatusBadRequest, object{"error": "invalid_request"}
	}
	if secret := r.PostFormValue("client_secret"); r.PostFormValue("client_id") != "site" || secret != s.Secret {
		return http.StatusUnauthorized, object{"error": "invalid_client", "error_description": "wrong secret " + secret}
	}
	s.counts.Tokens++
	token := rand.Text()
	s.tokens[token] = tokenUses
	return status, object{"access_token": token, "token_type": "bearer", "expires_in": 1799}
}

// changedSince returns the records that were updated at or after the time between a prefix and a suffix, in the
// order of their updates.
func (s *Server) changedSince(text, prefix, suffix string) (all []Record, ok bool) {
	text, hasPrefix := strings.CutPrefix(text, prefix)
	text, hasSuffix := strings.CutSuffix(text, suffix)
	from, err := time.Parse(time.RFC3339, text)
	all = slices.DeleteFunc(slices.Clone(s.records), func(r Record) bool { return r.Updated.Before(from) })
	slices.SortFunc(all, func(a, b Record) int { return cmp.Or(a.Updated.Compare(b.Updated), cmp.Compare(a.ID, b.ID)) })
	return all, err == nil && hasPrefix && hasSuffix
}

// isTooDeep reports whether the page with a token is beyond [MaxDepth].
func isTooDeep(token string) bool {
	n, _ := strconv.Atoi(token) // 0 for the first page
	return (n+1)/2*pageSize > MaxDepth
}

// pageAt returns the records of the page with a token, and the token of the next page if there is one. Each second page
// is empty.
func (s *Server) pageAt(all []Record, token string) (page []Record, next string) {
	n, _ := strconv.Atoi(token) // 0 for the first page
	start := min((n+1)/2*pageSize, len(all))
	if n%2 == 1 {
		s.counts.EmptyPages++
		return nil, strconv.Itoa(n + 1)
	}
	end := min(start+pageSize, len(all))
	if end < len(all) {
		next = strconv.Itoa(n + 1)
	}
	return all[start:end], next
}

func (r Record) status(open, closed string) string {
	if r.Closed {
		return closed
	}
	return open
}
