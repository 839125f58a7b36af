//go:build !windows

package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/auroramesh/auroramesh/app/bench"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// overview is the result of "bench overview".
type overview struct {
	bench.Conditions
	Scale   float64       `json:"scale"`
	Minutes float64       `json:"minutes"`
	Stopped string        `json:"interrupted,omitempty"` // where it was interrupted or has failed
	Rows    []overviewRow `json:"rows"`
	Notes   []string      `json:"notes,omitempty"`
	// Reports have all figures of each workload as numbers.
	Reports []bench.Report `json:"reports"`
}

// overviewRow has one figure as text. That of a database is empty if it was not measured.
type overviewRow struct {
	Measurement string `json:"measurement"`
	SQLite      string `json:"sqlite,omitempty"`
	PostgreSQL  string `json:"postgresql,omitempty"`
	Workload    string `json:"workload"`
}

// runOverview measures and prints the overview. It also prints the figures from before an error.
func (c *Command) runOverview(ctx context.Context, w io.Writer, o bench.Options) error {
	if len(c.Names) > 1 || len(c.Without) > 0 || c.Growth || c.SQLite {
		return fault.New(fault.Invalid, "the overview selects its workloads and databases: "+
			"use it without other names, --without, --growth and --sqlite")
	}
	o.Names, o.SyncAlways = nil, true
	if err := o.Validate(); err != nil {
		return err
	}
	v, err := measureOverview(ctx, overviewParts, o)
	return printResults(w, c.JSON, v, v.Stopped, writeOverview, err)
}

// measureOverview runs each part with its own sites. The scale of o multiplies theirs, and its rounds limit theirs.
func measureOverview(ctx context.Context, parts []part, o bench.Options) (overview, error) {
	v, started := overview{Scale: o.Scale, Rows: []overviewRow{}}, time.Now()
	for i, p := range parts {
		run := o
		run.Names, run.Rounds = []string{p.workload}, min(p.rounds, o.Rounds)
		run.Scale = max(p.scale*o.Scale, bench.MinScale)
		for _, db := range p.databases {
			o.Progress(fmt.Sprintf("overview: part %d of %d after %.0f min: %s with %s",
				i+1, len(parts), v.Minutes, p.workload, db))
			run.SQLite = db == sqlite
			report, err := bench.Run(ctx, run)
			v.Conditions, v.Minutes = report.Conditions, time.Since(started).Minutes()
			if err == nil {
				err = v.add(p, db, report)
			}
			if err != nil {
				v.Stopped = fmt.Sprintf("in %s with %s", p.workload, db)
				return v, err
			}
		}
	}
	return v, nil
}

// add enters the figures of a part with one database.
func (v *overview) add(p part, db database, report bench.Report) error {
	v.Reports = append(v.Reports, report)
	if db == p.databases[0] {
		for _, f := range p.figures {
			v.Rows = append(v.Rows, overviewRow{Measurement: f.name, Workload: p.workload})
		}
	}
	result, rows := report.Results[0], v.Rows[len(v.Rows)-len(p.figures):]
	for i, f := range p.figures {
		text, err := f.read(result)
		if errors.Is(err, errNoBaseline) {
			text = "not run"
			v.Notes = append(v.Notes, fmt.Sprintf("%s: baseline NOT RUN: %s", p.workload, result.NotRun))
		} else if err != nil {
			return err
		}
		if db == sqlite {
			rows[i].SQLite = text
		} else {
			rows[i].PostgreSQL = text
		}
	}
	for _, g := range result.Goals {
		if g.Reached != nil && !*g.Reached {
			missed := bench.Result{Unit: result.Unit, Goals: []bench.Goal{g}}
			v.Notes = append(v.Notes, fmt.Sprintf("%s with %s: goal %s", p.workload, db, missed.Verdict()))
		}
	}
	return nil
}

func writeOverview(w io.Writer, v overview) error {
	t := output.NewTable(w, "MEASUREMENT", "SQLITE", "POSTGRESQL", "WORKLOAD")
	for _, r := range v.Rows {
		t.Row(r.Measurement, r.SQLite, r.PostgreSQL, r.Workload)
	}
	if err := t.Print(w); err != nil {
		return err
	}
	text := "\n" + formatInterruption(v.Stopped, len(v.Rows))
	for _, note := range v.Notes {
		text += note + "\n"
	}
	if v.Scale != 1 {
		text += fmt.Sprintf("The sizes in the table and the goals apply to scale 1, but this run had scale %g.\n", v.Scale)
	}
	_, err := fmt.Fprintf(w, "%sMeasured in %.0f min. %s.\n", text, v.Minutes, v.Text())
	return err
}
