package site

import (
	"cmp"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"runtime/pprof"
	"strconv"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/settings"
)

// maxProfileSeconds limits a profile of the processor time.
const maxProfileSeconds = 600

// profiles returns the handler of /debug/pprof/. It does not use net/http/pprof, which would also add its routes to
// the default mux of each program that imports this package.
func profiles() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /debug/pprof/{$}", listProfiles)
	mux.HandleFunc("GET /debug/pprof/profile", profileProcessor)
	mux.HandleFunc("GET /debug/pprof/{name}", writeProfile)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// A web page can make its own name resolve to this machine.
		if host := (&url.URL{Host: r.Host}).Hostname(); !settings.Loopback(net.JoinHostPort(host, "0")) {
			http.Error(w, fmt.Sprintf("invalid host %q: use a loopback address or localhost", host), http.StatusForbidden)
			return
		}
		mux.ServeHTTP(w, r)
	})
}

func listProfiles(w http.ResponseWriter, _ *http.Request) {
	fmt.Fprintln(w, "profile")
	for _, p := range pprof.Profiles() {
		fmt.Fprintln(w, p.Name())
	}
}

func profileProcessor(w http.ResponseWriter, r *http.Request) {
	text := cmp.Or(r.URL.Query().Get("seconds"), "30")
	seconds, err := strconv.Atoi(text)
	if err != nil || seconds < 1 || seconds > maxProfileSeconds {
		http.Error(w, fmt.Sprintf("invalid seconds %q: use 1 to %d", text, maxProfileSeconds), http.StatusBadRequest)
		return
	}
	if err := pprof.StartCPUProfile(w); err != nil {
		http.Error(w, err.Error(), http.StatusConflict)
		return
	}
	defer pprof.StopCPUProfile()
	_ = backoff.Sleep(r.Context(), time.Duration(seconds)*time.Second) // the profile ends with its request
}

func writeProfile(w http.ResponseWriter, r *http.Request) {
	p := pprof.Lookup(r.PathValue("name"))
	if p == nil {
		http.Error(w, fmt.Sprintf("invalid profile %q: use one in /debug/pprof/", r.PathValue("name")), http.StatusNotFound)
		return
	}
	debug, _ := strconv.Atoi(r.URL.Query().Get("debug")) // 0 is the format for go tool pprof
	if err := p.WriteTo(w, debug); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
	}
}
