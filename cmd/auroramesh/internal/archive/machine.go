package archive

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/app/sitedb"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/kit/redact"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/mesh/machines"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// MachineSuffix ends the name of the file for a further machine of a site.
const MachineSuffix = ".machine"

// WriteMachines writes a file for each host to the directory out: a backup without database and authority. variables
// are the settings of the site. It returns the files that it has omitted, each with the reason.
func WriteMachines(ctx context.Context, out string, hosts []string, dir enrol.Dir, variables map[string]string,
	version string) (omitted []string, err error) {
	s, err := settings.Load(variables)
	if err := errors.Join(err, dir.RecordVersions()); err != nil {
		return nil, err
	}
	s.Primary = "" // the authority is not missing
	files, omitted, err := siteFiles(dir, s, "")
	if err != nil {
		return nil, err
	}
	maps.DeleteFunc(files, func(name string, _ []byte) bool { return enrol.IsOfAuthority(name) })
	m := Manifest{Format: format, Site: federation.SiteID(s.SiteID), Version: version, Dir: string(dir),
		CreatedAt: time.Now().UTC().Truncate(time.Second), Database: rowsEntry}
	if err := sitedb.With(ctx, s, func(st *store.Store) (err error) {
		m.Record, err = st.AuditHead(ctx)
		return err
	}); err != nil {
		return nil, err
	}
	for _, m.Machine = range hosts {
		file := filepath.Join(out, m.Machine+MachineSuffix)
		if mayReplace(file) {
			err = os.RemoveAll(file)
		}
		if err == nil {
			err = pack(ctx, file, m, files, os.DevNull, output.NewProgress(io.Discard, ""))
		}
		if err != nil {
			return nil, fmt.Errorf("writing the file for %s: %w", m.Machine, err)
		}
	}
	return append(omitted, filesOutside(dir, variables)...), nil
}

// IsArchive reports whether a file is a backup or the file of a machine.
func IsArchive(file string) bool {
	info, err := os.Stat(file)
	return err == nil && info.Size() > 0 && mayReplace(file)
}

// Install makes dir the directory of the machine in the file. It replaces the keys and settings of an existing machine
// of the same site, and keeps its data. l has the addresses and the database that differ on this machine.
func (b *Backup) Install(ctx context.Context, dir enrol.Dir, l enrol.Layout) error {
	var c enrol.Cluster
	if b.Machine == "" || json.Unmarshal(b.files[enrol.ClusterFile], &c) != nil {
		return fault.New(fault.Invalid, "%s is a backup: use `auroramesh restore`, or a file of `auroramesh machines set`",
			b.file)
	}
	was, errSite := dir.Read()
	present, errCluster := dir.Cluster()
	own, err := dir.Listeners()
	if err := errors.Join(errSite, errCluster, err, l.CheckListeners()); err != nil {
		return err
	}
	s, err := b.loadSettings(b.content(enrol.EnvFile, dir), dir)
	if err != nil {
		return err
	}
	s.DatabaseURL = cmp.Or(l.Database, s.DatabaseURL)
	if err := b.checkMachine(ctx, dir, was, present, s); err != nil {
		return err
	}
	if present.Name == c.Name && c.SetAt.Before(present.SetAt) {
		return fault.New(fault.Conflict, "%s is older than the settings of this machine: write a new file with "+
			"`auroramesh machines set`", b.file)
	}
	if present.Name == c.Name && present.Stage == enrol.Formed {
		c.Stage = enrol.Formed
	} else if c.Stage = enrol.Waiting; was.ID != "" { // the streams are those of another cluster
		if err := os.RemoveAll(was.Streams()); err != nil {
			return err
		}
	}
	if err := b.writeAll(dir, s.IdentityDir); err != nil {
		return err
	}
	site, errSite := dir.Read()
	first, err := dir.Listeners()
	if err := errors.Join(errSite, err); err != nil {
		return err
	}
	l.ClientListen = cmp.Or(l.ClientListen, own.ClientListen, b.listenHere(ctx, first.ClientListen))
	l.LeafnodeListen = cmp.Or(l.LeafnodeListen, own.LeafnodeListen, b.listenHere(ctx, first.LeafnodeListen))
	l.HTTPListen = cmp.Or(l.HTTPListen, b.listenHere(ctx, cmp.Or(c.HTTPListen, first.HTTPListen)))
	c.Own, c.HTTPListen = b.Machine, ""
	return errors.Join(dir.SetCluster(site, c), dir.SetListeners(site, l))
}

// checkMachine returns an error if the file does not fit this machine, its directory or its database.
func (b *Backup) checkMachine(ctx context.Context, dir enrol.Dir, was enrol.Site, present enrol.Cluster,
	s settings.Settings) error {
	switch isOtherCluster := b.differs(dir.File(enrol.RoutesCAFile)); {
	case was.ID != "" && was.ID != b.Site:
		return fault.New(fault.Conflict, "%s is for a machine of the site %s, but %s contains the site %s: use the right "+
			"file, or another directory with --dir", b.file, b.Site, dir, was.ID)
	case !machines.IsLocal(ctx, b.Machine) || present.IsManaged() && present.Own != b.Machine:
		return fault.New(fault.Invalid, "%s is for the machine %s, which is not this one: use the file for this machine, "+
			"or let the name resolve to one of its addresses", b.file, b.Machine)
	case was.ID != "" && (!present.IsManaged() || isOtherCluster && present.Stage != enrol.Waiting):
		return fault.New(fault.Conflict, "%s contains a site %s that is not one of the machines in %s. If it is not in use, "+
			"delete this directory and %s", dir, was.ID, b.file, was.StoreDir)
	case isOtherCluster && isRunning(ctx, dir, present, present.Own):
		return fault.New(fault.Conflict, "this machine still runs with an earlier file: stop it first")
	}
	err := sitedb.With(ctx, s, func(st *store.Store) error {
		records, err := st.Audit(ctx, b.Record.Seq+1, 1)
		if err == nil && (len(records) == 0 || records[0].Head() != b.Record) {
			return fault.New(fault.Conflict, "it is not the one with which %s has written the file", b.Site)
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("this machine cannot use the database %s: %w. All machines need the same one. If it has another "+
			"address here, add --database-url", redact.Secrets(s.DatabaseURL), err)
	}
	return nil
}

// listenHere replaces an address of another machine by that of this one.
func (b *Backup) listenHere(ctx context.Context, listen string) string {
	if host, port, err := net.SplitHostPort(listen); err == nil && host != "" && !machines.IsLocal(ctx, host) {
		return net.JoinHostPort(b.Machine, port)
	}
	return listen
}

func isRunning(ctx context.Context, dir enrol.Dir, c enrol.Cluster, host string) bool {
	err := dir.ProbeMachine(ctx, c, host)
	return err == nil || errors.Is(err, machines.ErrRuns)
}

// CheckOthersStopped returns an error if another machine of the site runs.
func CheckOthersStopped(ctx context.Context, dir enrol.Dir) error {
	c, err := dir.Cluster()
	for _, host := range c.Others() {
		if c.IsManaged() && errors.Is(dir.ProbeMachine(ctx, c, host), machines.ErrRuns) {
			return fault.New(fault.Conflict, "the site is running on %s: stop all its machines first", host)
		}
	}
	return err
}

// writeAll writes all files, with site.conf as the last one.
func (b *Backup) writeAll(dir enrol.Dir, identityDir string) error {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(b.files)), func(name string) bool { return name == nats.SiteFile })
	for _, name := range append(names, nats.SiteFile) {
		if err := b.writeFile(name, pathOf(name, dir, identityDir), dir); err != nil {
			return err
		}
	}
	return nil
}
