// Package doctor implements "auroramesh doctor": examine a site and print the report. The checks are in
// cmd/auroramesh/doctor.
package doctor

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/app/site"
	"github.com/auroramesh/auroramesh/app/sitedir"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/doctor"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/demofile"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// Command contains the flags of "auroramesh doctor".
type Command struct {
	JSON bool   `help:"Print JSON."`
	Demo bool   `help:"Examine a site of the demo that runs on this machine."`
	Site string `placeholder:"SITE" help:"Site of the demo. Default: the primary."`
}

// Help returns the details for --help.
func (Command) Help() string {
	return `Run it on a machine of the site, as a user who may read its directory, or with --demo. It
changes nothing. It begins with the problems that the running site reports. The exit code
is 0 if there are none and all checks succeed. Checks: ` + strings.Join(doctor.Names(), ", ") + "."
}

// Run examines the site. It returns an error if a check fails.
func (c Command) Run(ctx context.Context, env *program.Env) error {
	variables, err := c.environ()
	if err != nil {
		return err
	}
	s, wrong, err := settings.LoadForData(variables)
	if err != nil {
		return err
	}
	opts, err := site.NATSOptions(s)
	if err != nil {
		return cmp.Or(wrong, err)
	}
	report := doctor.Examine(ctx, doctor.Config{
		Settings: s, Unknown: settings.Unknown(variables), Version: env.Version, NATS: opts, Now: time.Now,
		OpenStore: func(ctx context.Context) (*store.Store, error) { return site.OpenStore(ctx, s) },
	})
	report.Healthy = report.Healthy && wrong == nil
	failed := 0
	for _, r := range report.Checks {
		if r.Status == doctor.Failed {
			failed++
		}
	}
	if c.JSON {
		if err := output.WriteJSON(env.Out, report); err != nil {
			return err
		}
	} else if err := printReport(env, report); err != nil {
		return err
	}
	if wrong != nil || report.Healthy {
		return wrong
	}
	if failed == 0 {
		return fault.New(fault.Unavailable, "the site has a problem: %s", output.Plain(report.Problems[0].Title))
	}
	var advice string
	if _, err := demofile.Read(); err == nil && !c.Demo {
		advice = "; to examine the demo on this machine instead, run `auroramesh doctor --demo`"
	}
	return fault.New(fault.Unavailable, "%d of %d checks failed%s", failed, len(report.Checks), advice)
}

// environ returns the settings of the site to examine.
func (c Command) environ() (map[string]string, error) {
	var wrong fault.Fields
	if !c.Demo {
		if c.Site != "" {
			wrong.Add("site", c.Site, "this option only with --demo")
		}
		if err := wrong.Err("the flags are not valid"); err != nil {
			return nil, err
		}
		return sitedir.Environ()
	}
	d, err := demofile.Read()
	if err != nil {
		return nil, err
	}
	site := cmp.Or(c.Site, d.Primary())
	env, ok := d.Sites[site]
	if !ok {
		wrong.Add("site", site, "one of the demo: "+strings.Join(slices.Sorted(maps.Keys(d.Sites)), ", "))
	}
	return env, wrong.Err("the flags are not valid")
}

func printReport(env *program.Env, report doctor.Report) error {
	output.WriteProblems(output.Remarks(env.Out), report.Problems)
	t := output.NewTable(env.Out, "CHECK", "STATUS", "PROBLEM AND SOLUTION")
	for _, r := range report.Checks {
		var lines []string
		if r.Status == doctor.Skipped {
			lines = append(lines, "not possible until "+r.Because+" is ok")
		}
		for _, f := range r.Findings {
			lines = append(lines, f.Problem, "  "+f.Solution)
		}
		if lines = append(lines, r.Notes...); len(lines) == 0 {
			lines = []string{""}
		}
		t.Row(r.Check, r.Status, lines[0])
		for _, line := range lines[1:] {
			t.Row("", "", line)
		}
	}
	return t.Print(env.Out)
}
