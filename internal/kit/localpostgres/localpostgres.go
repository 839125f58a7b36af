// Package localpostgres runs a temporary PostgreSQL server from the binaries of this machine. Benchmarks and tests
// use it. Do not store anything in it that must survive.
package localpostgres

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
)

// ErrNotInstalled is returned if this machine has no PostgreSQL.
var ErrNotInstalled = errors.New(
	"PostgreSQL is not installed: initdb and postgres must be on PATH or in /usr/lib/postgresql/*/bin")

// Cluster is the data directory of a PostgreSQL server that the caller starts and stops.
type Cluster struct {
	bin, dir string
	process  *syscall.SysProcAttr
}

// NewCluster creates a cluster. It returns [ErrNotInstalled] if this machine has no PostgreSQL.
func NewCluster() (Cluster, error) {
	bin, err := binaries()
	if err != nil {
		return Cluster{}, err
	}
	dir, err := os.MkdirTemp("", "pg") // a short name, because the path of a socket is limited to 107 bytes
	if err != nil {
		return Cluster{}, err
	}
	process := &syscall.SysProcAttr{Setpgid: true}
	if os.Geteuid() == 0 { // postgres refuses to run as root
		uid, gid, err := unprivileged()
		if err != nil {
			return Cluster{}, err
		}
		if err := os.Chown(dir, uid, gid); err != nil {
			return Cluster{}, err
		}
		process.Credential = &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
	}
	c := Cluster{bin, dir, process}
	//nolint:gosec // the PostgreSQL that this machine has
	initdb := exec.Command(filepath.Join(bin, "initdb"), "-D", c.Data(), "-U", "postgres", "-A", "trust", "-E", "UTF8",
		"--locale=C", "--no-sync")
	initdb.Dir, initdb.SysProcAttr = dir, process
	if out, err := initdb.CombinedOutput(); err != nil {
		return Cluster{}, errors.Join(fmt.Errorf("initdb: %w: %s", err, out), os.RemoveAll(dir))
	}
	return c, nil
}

// Server returns the command that runs the server, with settings such as "fsync=off". The caller must start the
// command. The server listens only on a socket in the directory of the cluster. SIGINT stops it.
func (c Cluster) Server(settings ...string) *exec.Cmd {
	args := []string{"-D", c.Data(), "-k", c.dir, "-c", "listen_addresses="}
	for _, s := range settings {
		args = append(args, "-c", s)
	}
	//nolint:gosec // the PostgreSQL that this machine has
	cmd := exec.Command(c.Binary(), args...)
	cmd.Dir, cmd.SysProcAttr = c.dir, c.SysProcAttr()
	return cmd
}

// Binary returns the path of the server program.
func (c Cluster) Binary() string { return filepath.Join(c.bin, "postgres") }

// SysProcAttr returns the attributes of a server process: its own process group, and an unprivileged user instead of
// root.
func (c Cluster) SysProcAttr() *syscall.SysProcAttr {
	process := *c.process
	return &process
}

// Dir returns the directory of the cluster, which also contains the socket of the server.
func (c Cluster) Dir() string { return c.dir }

// Data returns the data directory of the server.
func (c Cluster) Data() string { return filepath.Join(c.dir, "data") }

// DSN returns the DSN with which the superuser connects to the server.
func (c Cluster) DSN() string { return "postgres://postgres@/postgres?host=" + url.QueryEscape(c.dir) }

// Await waits until the server accepts connections or ctx ends.
func (c Cluster) Await(ctx context.Context) error {
	for {
		conn, err := pgx.Connect(ctx, c.DSN())
		if err == nil {
			return conn.Close(ctx)
		}
		if backoff.Sleep(ctx, 20*time.Millisecond) != nil {
			return fmt.Errorf("PostgreSQL does not answer: %w", err)
		}
	}
}

// Remove deletes the cluster. Stop its server first.
func (c Cluster) Remove() error { return os.RemoveAll(c.dir) }

// binaries returns the directory that contains initdb and postgres. If several versions are installed, it returns the
// newest.
func binaries() (string, error) {
	if path, err := exec.LookPath("initdb"); err == nil {
		if _, err := os.Stat(filepath.Join(filepath.Dir(path), "postgres")); err == nil {
			return filepath.Dir(path), nil
		}
	}
	found, err := filepath.Glob("/usr/lib/postgresql/*/bin/postgres")
	if err != nil {
		return "", err
	}
	version := func(path string) int {
		n, _ := strconv.Atoi(strings.Split(path, "/")[4]) // 0 if it is not a number
		return n
	}
	slices.SortFunc(found, func(a, b string) int { return version(b) - version(a) })
	for _, path := range found {
		_, err := os.Stat(filepath.Join(filepath.Dir(path), "initdb"))
		if err == nil {
			return filepath.Dir(path), nil
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return "", err
		}
	}
	return "", ErrNotInstalled
}

// Version returns the version of the installed PostgreSQL, or [ErrNotInstalled].
func Version() (string, error) {
	bin, err := binaries()
	if err != nil {
		return "", err
	}
	//nolint:gosec // the PostgreSQL that this machine has
	out, err := exec.Command(filepath.Join(bin, "postgres"), "--version").Output()
	if err != nil {
		return "", fmt.Errorf("postgres --version: %w", err)
	}
	return strings.TrimPrefix(strings.TrimSpace(string(out)), "postgres (PostgreSQL) "), nil
}

// unprivileged returns the user and group with which the server runs if this process runs as root.
func unprivileged() (uid, gid int, err error) {
	u, err := user.Lookup("postgres")
	if err != nil {
		u, err = user.Lookup("nobody")
	}
	if err != nil {
		return 0, 0, fmt.Errorf("finding a user other than root to run PostgreSQL: %w", err)
	}
	if uid, err = strconv.Atoi(u.Uid); err != nil {
		return 0, 0, err
	}
	if gid, err = strconv.Atoi(u.Gid); err != nil {
		return 0, 0, err
	}
	return uid, gid, nil
}
