//go:build linux

package deployed_test

import (
	"io"
	"net"
	"sync/atomic"
	"testing"
)

// forward connects a site to a hub. If breaks is set, it closes the connection after the hub's part of the TLS
// handshake. The site then completes the handshake, and its next write fails.
func forward(site net.Conn, address string, breaks bool) {
	defer site.Close()
	hub, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	defer hub.Close()
	if !breaks {
		go func() {
			_, _ = io.Copy(hub, site) // ends with an error when either side closes
			hub.Close()
		}()
		_, _ = io.Copy(site, hub)
		return
	}
	buffer := make([]byte, 64<<10)
	for _, ends := range [][2]net.Conn{{hub, site}, {site, hub}, {hub, site}} { // INFO, and the two greetings of TLS
		n, err := ends[0].Read(buffer)
		if err == nil {
			_, err = ends[1].Write(buffer[:n])
		}
		if err != nil {
			return
		}
	}
}

func TestSiteConnectsAfterHubClosesDuringHandshake(t *testing.T) {
	t.Parallel()
	berlin, paris := newMachine(t, "berlin"), newMachine(t, "paris")
	berlin.Init()
	berlin.Serve()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	var toBreak atomic.Int32
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go forward(conn, berlin.LeafnodeAddress, toBreak.Add(-1) >= 0)
		}
	}()
	paris.Join(berlin.Site, "--hub", l.Addr().String())
	toBreak.Store(3)
	paris.Serve()
	exchange("after the broken handshake", 2, berlin, paris)
}
