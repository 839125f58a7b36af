//go:build !linux

package syslog

import "net"

// Only Linux reports the datagrams that it has dropped.

func reportDrops(*net.UDPConn) error { return nil }

func dropsIn([]byte) (total uint32, ok bool) { return 0, false }
