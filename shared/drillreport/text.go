package drillreport

import (
	_ "embed"
	"fmt"
	"html/template"
	"io"
)

// Summary returns the main results as sentences without a full stop.
func (r Report) Summary() []string {
	what := r.Fault + " of " + r.Link
	if r.Killed != "" {
		what = string(r.Killed) + " killed"
	}
	all := []string{fmt.Sprintf("Fault: %s for %.1f s; %d of %d alerts were raised during the fault",
		what, r.FaultSeconds(), r.Meanwhile, r.Raised)}
	for _, d := range r.Detections {
		all = append(all, d.String())
	}
	if s := r.FailoverSeconds; s != nil {
		all = append(all, fmt.Sprintf("The other sites exchanged alerts again after %.2f s", *s))
	} else if r.Killed != "" {
		all = append(all, "Some of the other sites exchanged no alerts during the fault")
	}
	if s := r.ConvergedSeconds; s != nil {
		all = append(all, fmt.Sprintf("All alerts had arrived %.2f s after the repair", *s))
	}
	if r.Running {
		all = append(all, fmt.Sprintf("The alerts stay in the queues of the sites: their source is %s, "+
			"and their titles begin with %q", Source, TitlePrefix(r.Run)))
	}
	return all
}

// String returns the detection as a sentence without a full stop.
func (d Detection) String() string {
	if d.Seconds == nil {
		return fmt.Sprintf("%s did not detect the fault before its end", d.Site)
	}
	return fmt.Sprintf("%s reported the link as %s after %.2f s (%s)", d.Site, d.Status, *d.Seconds, d.Cause)
}

// CaughtUp returns CaughtUpSeconds as text for a table.
func (d Direction) CaughtUp() string {
	switch {
	case d.Lost > 0:
		return "never"
	case d.CaughtUpSeconds == nil:
		return "nothing was missing"
	}
	return fmt.Sprintf("%.2f s", *d.CaughtUpSeconds)
}

//go:embed report.html
var page string

var pageTemplate = template.Must(template.New("report").Parse(page))

// WriteHTML writes the report as an HTML page without external files.
func (r Report) WriteHTML(w io.Writer) error {
	broken := ""
	if err := r.Verdict(); err != nil {
		broken = err.Error()
	}
	if err := pageTemplate.Execute(w, struct {
		Report
		Broken string
	}{r, broken}); err != nil {
		return fmt.Errorf("writing the HTML report: %w", err)
	}
	return nil
}
