package syslog

import (
	"encoding/binary"
	"errors"
	"net"

	"golang.org/x/sys/unix"
)

// reportDrops makes the system send with each datagram how many it has dropped before.
func reportDrops(conn *net.UDPConn) error {
	raw, err := conn.SyscallConn()
	if err != nil {
		return err
	}
	var setErr error
	err = raw.Control(func(fd uintptr) { setErr = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RXQ_OVFL, 1) })
	return errors.Join(err, setErr)
}

// dropsIn returns the total number of dropped datagrams from the control data of a datagram.
func dropsIn(control []byte) (total uint32, ok bool) {
	all, _ := unix.ParseSocketControlMessage(control) // after an error there are none
	for _, m := range all {
		if m.Header.Level == unix.SOL_SOCKET && m.Header.Type == unix.SO_RXQ_OVFL && len(m.Data) >= 4 {
			return binary.NativeEndian.Uint32(m.Data), true
		}
	}
	return 0, false
}
