package bench

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"time"
)

const syslogRecords = 50_000

var syslogIntake = Workload{
	Name: "syslog", Unit: alerts, Goals: []Goal{atLeast(1000)},
	Does:     "a sender writes 50,000 different records of CEF to a syslog source over TCP, until all are stored",
	Baseline: "auroramesh ingest with a file of the same records",
	prepare:  prepareSyslog,
}

func prepareSyslog(ctx context.Context, b *testbed) (s sides, err error) {
	dir, err := os.MkdirTemp("", "auroramesh-syslog-")
	if err != nil {
		return s, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.RemoveAll(dir))
		}
	}()
	n, sources, records := b.scaled(syslogRecords), filepath.Join(dir, "sources.yaml"), filepath.Join(dir, "cef.log")
	address, err := writeSyslogSource(sources)
	if err != nil {
		return s, err
	}
	p, err := b.startPair(ctx, pairOptions{sources: sources})
	if err != nil {
		return s, err
	}
	round := 0
	measure := func(send func(context.Context) error) func(context.Context) (Sample, error) {
		return func(ctx context.Context) (Sample, error) {
			round++ // the site remembers the records of earlier rounds
			if err := errors.Join(deleteAlerts(ctx, p.db[primary]), writeCEF(records, round, n)); err != nil {
				return Sample{}, err
			}
			started := time.Now()
			if err := send(ctx); err != nil {
				return Sample{}, err
			}
			err := waitFor(ctx, 50*time.Millisecond, func() error {
				var found int
				if err := p.db[primary].QueryRow(ctx, "SELECT count(*) FROM alerts").Scan(&found); err != nil || found == n {
					return err
				}
				return fmt.Errorf("%d of %d records are stored", found, n)
			})
			return Sample{Value: float64(n) / time.Since(started).Seconds(), items: n}, err
		}
	}
	return sides{
		own:      measure(func(ctx context.Context) error { return sendFile(ctx, address, records) }),
		baseline: measure(func(ctx context.Context) error { return ingestFile(ctx, p.Sites[0].API, records) }),
		end:      func() error { return os.RemoveAll(dir) },
	}, nil
}

// writeSyslogSource writes a file with one syslog source, and returns its address.
func writeSyslogSource(path string) (string, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	address := l.Addr().String()
	return address, errors.Join(l.Close(),
		os.WriteFile(path, fmt.Appendf(nil, "sources: [{name: bench, syslog: 'tcp://%s'}]", address), 0o600))
}

// writeCEF writes n records of a firewall to a file. Each becomes an alert of its own, which is not shared.
func writeCEF(path string, round, n int) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	w, now := bufio.NewWriter(f), time.Now().UTC().Format(time.RFC3339)
	for i := range n {
		fmt.Fprintf(w, "<134>1 %s fw-1 firewall - - - CEF:0|Example|Firewall|1.0|4711|Scan %d of round %d|5|src=203.0.113.%d "+
			"dst=10.0.%d.%d dpt=443 proto=TCP act=blocked msg=many connections to closed ports\n",
			now, i, round, i%250+1, i/250%250, i%250+1)
	}
	return errors.Join(w.Flush(), f.Close())
}

// sendFile writes a file to a TCP address. It returns when the listener has read all of it.
func sendFile(ctx context.Context, address, path string) error {
	var conn net.Conn
	if err := waitFor(ctx, 10*time.Millisecond, func() (err error) {
		conn, err = new(net.Dialer).DialContext(ctx, "tcp", address)
		return err
	}); err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })() // the copy reports it
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := io.Copy(conn, f); err != nil {
		return err
	}
	if tcp, ok := conn.(*net.TCPConn); ok {
		if err := tcp.CloseWrite(); err != nil {
			return err
		}
	}
	_, err = io.Copy(io.Discard, conn)
	return err
}

// ingestFile runs "auroramesh ingest".
func ingestFile(ctx context.Context, api, path string) error {
	p, err := startSelf(ctx, nil, "ingest", "--api-base", api, path)
	if err != nil {
		return err
	}
	_, readErr := io.Copy(io.Discard, p.out)
	if err := errors.Join(readErr, p.cmd.Wait()); err != nil {
		return errors.Join(fmt.Errorf("running ingest: %w", err), p.stderrError())
	}
	return nil
}
