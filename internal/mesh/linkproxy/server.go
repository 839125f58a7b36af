package linkproxy

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/shared/fault"
)

// linesPath is the path of the lines in the HTTP API of a [Control].
const linesPath = "/lines"

// Handler returns the HTTP API: GET /lines, and PUT /lines/{link} with a [Setting].
//
// The API has no authentication. So it accepts only requests to a loopback address, and none from a web page.
func (c *Control) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET "+linesPath, func(w http.ResponseWriter, r *http.Request) {
		all, err := c.Lines(r.Context())
		respond(w, all, err)
	})
	mux.HandleFunc("PUT "+linesPath+"/{link}", func(w http.ResponseWriter, r *http.Request) {
		var s Setting
		dec := json.NewDecoder(http.MaxBytesReader(w, r.Body, 1<<10))
		dec.DisallowUnknownFields()
		if err := dec.Decode(&s); err != nil {
			respond(w, Line{}, fault.New(fault.Malformed, "decoding the line setting: %v", err))
			return
		}
		line, err := c.Set(r.Context(), r.PathValue("link"), s)
		respond(w, line, err)
	})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !Loopback(r.Host) || r.Header.Get("Origin") != "" {
			respond(w, Line{}, fault.New(fault.Forbidden, "only commands on this machine can change lines"))
			return
		}
		mux.ServeHTTP(w, r)
	})
}

// Loopback reports whether an address, with or without a port, is a loopback address.
func Loopback(address string) bool {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		host = strings.Trim(address, "[]")
	}
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}

// respond writes v or err as JSON.
func respond[T any](w http.ResponseWriter, v T, err error) {
	w.Header().Set("Content-Type", "application/json")
	var data []byte
	if err != nil {
		f := fault.Of(err)
		data = f.JSON()
		w.WriteHeader(f.Code.HTTPStatus())
	} else if data, err = json.Marshal(v); err != nil {
		panic(err) // the types of this package can always be encoded
	}
	_, _ = w.Write(append(data, '\n')) //nolint:gosec // it is JSON with its content type; the client may be gone
}

// Server serves the HTTP API of a [Control].
type Server struct {
	URL    string
	server *http.Server
	done   chan error
}

// Serve starts the HTTP API at a loopback address with a port.
func (c *Control) Serve(address string) (*Server, error) {
	if !Loopback(address) {
		var wrong fault.Fields
		wrong.Add("control", address, "an address of loopback such as 127.0.0.1:7423, because the API has no authentication")
		return nil, wrong.Err("the control address is not valid")
	}
	l, err := net.Listen("tcp", address)
	if err != nil {
		return nil, fmt.Errorf("starting the control of the link proxy: %w", err)
	}
	s := &Server{
		URL:    "http://" + l.Addr().String(),
		server: &http.Server{Handler: c.Handler(), ReadHeaderTimeout: 5 * time.Second},
		done:   make(chan error, 1),
	}
	go func() { s.done <- s.server.Serve(l) }()
	return s, nil
}

// Close stops the server. The lines keep their state.
func (s *Server) Close() error {
	err := s.server.Close()
	if ended := <-s.done; !errors.Is(ended, http.ErrServerClosed) {
		err = errors.Join(err, ended)
	}
	return err
}
