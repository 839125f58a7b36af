package e2e_test

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"encoding/base64"
	"io"
	"net"
	"sync"
	"testing"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
)

// written is a log that can be read while it is written.
type written struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (w *written) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.b.Write(p)
}

func (w *written) String() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.b.String()
}

// tap records what crosses links and what reaches outside receivers.
type tap struct {
	mu    sync.Mutex
	parts []*written // one per direction of a connection, so that no text is interrupted
}

func (p *tap) part() *written {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.parts = append(p.parts, new(written))
	return p.parts[len(p.parts)-1]
}

// has reports whether the tap has seen a text, also within a longer text in base64.
func (p *tap) has(text string) bool {
	forms := [][]byte{[]byte(text)}
	for skip := range 3 {
		rest := text[skip:]
		forms = append(forms, []byte(base64.RawStdEncoding.EncodeToString([]byte(rest[:len(rest)/3*3]))))
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, part := range p.parts {
		for _, form := range forms {
			if bytes.Contains([]byte(part.String()), form) {
				return true
			}
		}
	}
	return false
}

// forward returns the address of a proxy between a site and the primary. The proxy has the keys of both, and records
// their connections without TLS. It does not record the join, before which the site has no key.
func (p *tap) forward(t *testing.T, s, primary *meshtest.Site) string {
	t.Helper()
	listener := must(new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0"))(t)
	t.Cleanup(func() { listener.Close() })
	go func() {
		for near, err := listener.Accept(); err == nil; near, err = listener.Accept() {
			go p.relay(near, s, primary)
		}
	}()
	return listener.Addr().String()
}

// relay forwards one connection until either end closes it or fails.
func (p *tap) relay(near net.Conn, s, primary *meshtest.Site) {
	defer near.Close()
	far, err := net.Dial("tcp", primary.LeafnodeAddress)
	if err != nil {
		return
	}
	defer far.Close()
	ofSite, errSite := keyPair(s)
	ofPrimary, errPrimary := keyPair(primary)
	if errSite == nil && errPrimary == nil {
		greeting, err := bufio.NewReader(far).ReadString('\n') // precedes TLS
		if err == nil {
			_, err = io.WriteString(near, greeting)
		}
		if err != nil {
			return
		}
		near = tls.Server(near, &tls.Config{Certificates: ofPrimary, MinVersion: tls.VersionTLS13})
		far = tls.Client(far, &tls.Config{Certificates: ofSite, InsecureSkipVerify: true}) // the test runs the primary
	}
	ended := make(chan error, 2)
	for from, to := range map[net.Conn]net.Conn{near: far, far: near} {
		go func() {
			_, err := io.Copy(io.MultiWriter(p.part(), to), from)
			ended <- err
		}()
	}
	<-ended // with an error when a site stops
}

// keyPair returns the certificate with which a site accepts or opens a link.
func keyPair(s *meshtest.Site) ([]tls.Certificate, error) {
	files, err := enrol.Dir(s.Dir).Read()
	if err != nil {
		return nil, err
	}
	pair, err := tls.LoadX509KeyPair(files.CertFile, files.KeyFile)
	return []tls.Certificate{pair}, err
}
