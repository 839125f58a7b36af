package health

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/internal/kit/diskspace"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/mesh/machines"
	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// disks checks the disks of each machine.
func (p *probe) disks(context.Context) (all []problem, _ error) {
	if p.Settings.Replicas > 1 {
		reports, err := p.reports()
		for _, r := range reports {
			all = append(all, OfDisks(r)...)
		}
		return all, err
	}
	disks, err := Disks(p.Settings)
	return OfDisks(machines.Report{Disks: disks}), err
}

// OfDisks returns a problem for each disk of a machine that is nearly full. The only machine of a site has no name.
func OfDisks(r machines.Report) (all []problems.Problem) {
	for _, d := range r.Disks {
		for _, p := range problems.OfDisk(d.Dir, d.Free, d.Size) {
			if r.Machine != "" {
				p.Subject, p.Title = r.Machine+":"+d.Dir, "The machine "+r.Machine+" "+problems.Phrase(problems.Disk)
			}
			all = append(all, p)
		}
	}
	return all
}

// Disks returns the disks of SQLite and JetStream, as far as this process can see them.
func Disks(s settings.Settings) (all []machines.Disk, _ error) {
	var dirs []string
	if path, isFile := strings.CutPrefix(s.DatabaseURL, "sqlite:"); isFile && path != ":memory:" {
		dirs = append(dirs, filepath.Dir(path))
	}
	if s.Dir != "" {
		// Without these files, the NATS server has its own configuration, or runs on another machine.
		if server, err := enrol.Dir(s.Dir).Read(); err == nil {
			dirs = append(dirs, cmp.Or(server.StoreDir, s.Dir))
		}
	}
	for _, dir := range dirs {
		free, size, err := diskspace.Of(dir)
		switch {
		case errors.Is(err, fs.ErrNotExist), errors.Is(err, fs.ErrPermission), errors.Is(err, errors.ErrUnsupported):
		case err != nil:
			return nil, fault.New(fault.Unavailable, "the free space of %s is unknown: %v", dir, err)
		case !slices.ContainsFunc(all, func(d machines.Disk) bool { return d.Size == size }): // else it is the same disk
			all = append(all, machines.Disk{Dir: dir, Free: free, Size: size})
		}
	}
	return all, nil
}
