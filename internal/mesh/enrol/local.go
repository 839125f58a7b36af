package enrol

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/kit/filelock"
	"github.com/auroramesh/auroramesh/internal/kit/owner"
	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// accessLock is the file that a process locks while it changes sites.conf.
const accessLock = ".sites.lock"

// updateAccess replaces sites.conf if change returns another text, and reports whether it has done so. change gets an
// empty text if the file does not exist. Other writers wait, so that none loses the change of another.
func (d Dir) updateAccess(change func(old string) (string, error)) (changed bool, err error) {
	unlock, err := filelock.Lock(d.File(accessLock))
	if err != nil {
		return false, fmt.Errorf("locking %s: %w", d.File(nats.AccessFile), err)
	}
	defer func() { err = errors.Join(err, unlock()) }()
	if err := owner.Inherit(d.File(accessLock)); err != nil {
		return false, err
	}
	path := d.File(nats.AccessFile)
	old, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, fmt.Errorf("reading the users of the NATS server: %w", err)
	}
	text, err := change(string(old))
	if err != nil || text == string(old) {
		return false, err
	}
	before, missing := os.Stat(path)
	if missing != nil {
		return true, authority.Write(path, []byte(text), 0o600)
	}
	if err := authority.Write(path, []byte(text), before.Mode().Perm()); err != nil || os.Geteuid() != 0 {
		return err == nil, err
	}
	return true, owner.Set(path, before)
}

// setAccess writes sites.conf with the content conf, and keeps the local parts of the existing file. In a new
// file, discovery stays within the site.
func (d Dir) setAccess(conf string) (changed bool, err error) {
	return d.updateAccess(func(old string) (string, error) {
		l := nats.ReadLocal(old)
		l.Discovery = l.Discovery || old == ""
		return l.Apply(conf), nil
	})
}

// ChangeLocal lets change edit the local parts of sites.conf, and writes the file unless change fails. Call
// [Dir.Reload] afterwards.
func (d Dir) ChangeLocal(change func(*nats.Local) error) error {
	_, err := d.updateAccess(func(old string) (string, error) {
		if old == "" {
			return "", fmt.Errorf("%s is missing or empty: restore it from a backup", d.File(nats.AccessFile))
		}
		l := nats.ReadLocal(old)
		err := change(&l)
		return l.Apply(old), err
	})
	return err
}

// Reload makes the NATS server of the site read its files again, and returns when they are in effect. url is the
// address of the server for clients. running is false if nothing listens there. The other machines of the site get
// the change too; see [UnconfirmedError].
func (d Dir) Reload(ctx context.Context, s Site, url string) (running bool, err error) {
	nc, err := connectSystem(string(d), string(s.ID), url)
	if _, ok := errors.AsType[notRunningError](err); ok {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	defer nc.Close()
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	if err := request(ctx, nc, "RELOAD", nil, nil); err != nil {
		return true, fmt.Errorf("reloading the NATS server: %w", err)
	}
	x, err := d.exchange(ctx, nc, s.ID)
	return true, cmp.Or(err, x.confirm(nc))
}

// DiscoveryCrosses reports whether the files of a site let the discovery of NATS micro cross its links. This is true
// for a directory of version 0.2.0 or older, until [Dir.KeepDiscoveryLocal] changes it.
func (d Dir) DiscoveryCrosses(s Site) (bool, error) {
	if s.Hub {
		text, err := os.ReadFile(d.File(nats.AccessFile))
		return !s.Alone && !nats.ReadLocal(string(text)).Discovery, wrap(err, "reading the list of sites")
	}
	text, err := os.ReadFile(s.NATSFile)
	denied, ok := nats.DenyDiscovery(string(text))
	return !ok || denied != string(text), wrap(err, "reading the configuration of the NATS server")
}

// KeepDiscoveryLocal changes the files of a site so that discovery stays within it after the next start of its NATS
// server.
func (d Dir) KeepDiscoveryLocal(s Site) error {
	if err := d.ChangeLocal(func(l *nats.Local) error { l.Discovery = true; return nil }); err != nil || s.Hub {
		return err
	}
	var ok bool
	err := rewrite(s.NATSFile, func(text string) string {
		text, ok = nats.DenyDiscovery(text)
		return text
	})
	if err == nil && !ok {
		err = fault.New(fault.Conflict, `%s lacks deny_exports or deny_imports: add both lists with "$SRV.>" to its remote`,
			s.NATSFile)
	}
	return err
}
