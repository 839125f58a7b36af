package e2e_test

import (
	"bytes"
	"encoding/base64"
	"io"
	"net"
	"sync"
	"testing"
)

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

// forward returns the address of a proxy that records the connections to the given address.
func (p *tap) forward(t *testing.T, to string) string {
	t.Helper()
	listener := must(new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0"))(t)
	t.Cleanup(func() { listener.Close() })
	relay := func(from, to net.Conn) {
		defer to.Close()
		_, _ = io.Copy(io.MultiWriter(p.part(), to), from) // it ends with an error when a site stops
	}
	go func() {
		for {
			near, err := listener.Accept()
			if err != nil {
				return
			}
			far, err := new(net.Dialer).DialContext(t.Context(), "tcp", to)
			if err != nil {
				near.Close()
				continue
			}
			go relay(near, far)
			go relay(far, near)
		}
	}()
	return listener.Addr().String()
}
