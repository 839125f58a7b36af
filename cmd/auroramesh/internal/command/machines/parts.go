package machines

import (
	"context"
	"slices"

	appsite "github.com/auroramesh/auroramesh/app/site"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/mesh/health"
	"github.com/auroramesh/auroramesh/internal/mesh/machines"
)

// addParts adds the results of the checks of each machine. They come from the same reports as the problems.
func (s site) addParts(ctx context.Context, all []enrol.Machine) error {
	if !slices.ContainsFunc(all, func(m enrol.Machine) bool { return m.IsOwn && m.Version != "" }) || len(all) == 1 {
		return nil
	}
	nc, err := appsite.Dial(s.settings)
	if err != nil {
		return err
	}
	defer nc.Close()
	reports, err := machines.Reports(ctx, nc, s.ID)
	for _, r := range reports {
		if i := slices.IndexFunc(all, func(m enrol.Machine) bool { return m.Name == r.Machine }); i >= 0 {
			addReport(&all[i], r)
		}
	}
	for _, p := range health.OfMachines(reports) {
		if i := slices.IndexFunc(all, func(m enrol.Machine) bool { return m.Name == p.Subject }); i >= 0 {
			all[i].State, all[i].Detail = enrol.MachineFailing, p.Title+". "+p.NextStep
		}
	}
	return err
}

func addReport(m *enrol.Machine, r machines.Report) {
	word := func(c machines.Check) string {
		if c.Fails() {
			return "fails"
		}
		return string(c)
	}
	m.Database, m.Disk, m.Hub = word(r.Database), word(r.Streams), word(r.Hub)
	if !r.Streams.Fails() && health.OfDisks(r) != nil {
		m.Disk = "low"
	}
}
