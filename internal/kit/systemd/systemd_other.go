//go:build !linux

package systemd

import "net"

// Ready does nothing.
func Ready() error { return nil }

// Listen listens at a TCP address.
func Listen(address string) (net.Listener, error) { return net.Listen("tcp", address) }
