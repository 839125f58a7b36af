package systemd

import (
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"syscall"
)

// Ready reports that the process is ready. systemctl waits for this if the unit has Type=notify.
func Ready() error { return notify("READY=1", nil) }

// Listen listens at a TCP address. systemd keeps a copy of the socket and passes it to the next process of the unit.
// Clients that connect during a restart therefore wait, and are not rejected. The unit needs FileDescriptorStoreMax=1.
func Listen(address string) (net.Listener, error) {
	if kept := inherited(); kept != nil {
		if hasAddress(kept, address) {
			return kept, nil
		}
		if err := errors.Join(shutDown(kept), kept.Close()); err != nil {
			return nil, fmt.Errorf("closing the previous socket at %s: %w", kept.Addr(), err)
		}
	}
	l, err := net.Listen("tcp", address)
	if err != nil || os.Getenv("NOTIFY_SOCKET") == "" {
		return l, err
	}
	if err := withFD(l, func(fd int) error { return notify("FDSTORE=1", syscall.UnixRights(fd)) }); err != nil {
		return nil, errors.Join(fmt.Errorf("passing the socket to systemd: %w", err), l.Close())
	}
	return l, nil
}

// inherited returns the socket that the previous process of the unit used, or nil if there is none.
func inherited() *net.TCPListener {
	if os.Getenv("LISTEN_PID") != strconv.Itoa(os.Getpid()) || os.Getenv("LISTEN_FDS") != "1" {
		return nil
	}
	if err := os.Unsetenv("LISTEN_PID"); err != nil { // the descriptor is valid only once
		return nil
	}
	f := os.NewFile(3, "http") // systemd passes descriptors from number 3
	defer f.Close()
	l, err := net.FileListener(f)
	if err != nil {
		return nil
	}
	tcp, _ := l.(*net.TCPListener)
	return tcp
}

// hasAddress reports whether a new listener for address would have the address of l.
func hasAddress(l net.Listener, address string) bool {
	want, err := net.ResolveTCPAddr("tcp", address)
	have, ok := l.Addr().(*net.TCPAddr)
	return err == nil && ok && want.Port == have.Port &&
		(want.IP.Equal(have.IP) || want.IP == nil && have.IP.IsUnspecified())
}

// shutDown ends all copies of a socket, so that its port is free. systemd then deletes its copy.
func shutDown(l *net.TCPListener) error {
	return withFD(l, func(fd int) error { return syscall.Shutdown(fd, syscall.SHUT_RDWR) })
}

func withFD(l net.Listener, use func(fd int) error) error {
	tcp, ok := l.(*net.TCPListener)
	if !ok {
		return fmt.Errorf("%T has no file descriptor", l)
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return err
	}
	var used error
	err = raw.Control(func(fd uintptr) { used = use(int(fd)) })
	return errors.Join(err, used)
}

// notify sends a message with file descriptors to systemd. The protocol is described in sd_notify(3).
func notify(state string, rights []byte) error {
	name := os.Getenv("NOTIFY_SOCKET")
	if name == "" {
		return nil
	}
	fd, err := syscall.Socket(syscall.AF_UNIX, syscall.SOCK_DGRAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	return errors.Join(syscall.Sendmsg(fd, []byte(state), rights, &syscall.SockaddrUnix{Name: name}, 0), syscall.Close(fd))
}
