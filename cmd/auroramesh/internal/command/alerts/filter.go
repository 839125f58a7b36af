package alerts

import (
	"io"
	"time"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/flagvalue"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/internal/alert/query"
)

// filterFlags select the alerts of a list and of an export.
type filterFlags struct {
	Query    string `placeholder:"TEXT" help:"Select alerts that match all terms, for example 'source:wazuh -status:closed beacon'."`
	Severity string `predict:"severity" placeholder:"WORD" help:"Select these severities, separated by commas: critical, high, medium, low, info."`
	Status   string `predict:"status" placeholder:"WORD" help:"Select these statuses, separated by commas: needs_work, settled, open, closed, muted, closed_at_origin, or new, triaged, investigating, escalated, resolved, false_positive."`
	TLP      string `predict:"tlp" name:"tlp" placeholder:"WORD" help:"Select these labels, separated by commas: clear, green, amber, amber+strict, red."`
	Source   string `placeholder:"TEXT" help:"Select this source, for example suricata or federation:site-b. With --origin or *, also that sensor at other sites."`
	Search   string `placeholder:"TEXT" help:"Select alerts with all these words in their texts, values or notes. * stands for any text."`
	IOC      string `name:"ioc" placeholder:"VALUE" help:"Select alerts with a matching IOC, technique or asset. It may be defanged."`
	Origin   string `placeholder:"SITE" predict:"site" help:"Select the alerts of this site: local, peers (all others), or the ID of a site."`
	Owner    string `placeholder:"NAME" help:"Select the alerts of this owner, or - for those without an owner."`
	Since    string `placeholder:"AGE" help:"Select alerts that are not older, for example 90m, 12h or 30d."`
}

// filter returns the filters, and writes hints about them.
func (c *filterFlags) filter(hints io.Writer) (query.Filter, error) {
	f := query.Filter{
		Query: c.Query, Severity: c.Severity, Status: c.Status, TLP: c.TLP, Source: c.Source, Text: c.Search, IOC: c.IOC,
		Origin: c.Origin, Owner: c.Owner,
	}
	age, err := flagvalue.ParseAge(c.Since)
	if age > 0 {
		f.Since = time.Now().Add(-age)
	}
	output.WriteHints(hints, f.Hints())
	return f, err
}
