package indicators

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/flagvalue"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/siteclient"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/feed"
)

type importCmd struct {
	siteclient.Flags
	Source   string `arg:"" help:"File, folder or URL: text, CSV, a MISP feed or event, or a TAXII 2.1 collection. - is standard input."`
	Name     string `name:"list" required:"" placeholder:"NAME" help:"Name of the list. The next import with this name withdraws the values that are missing."`
	Format   string `placeholder:"WORD" help:"Format, if it is not recognised: text, csv, misp or taxii."`
	Column   string `placeholder:"NAME" help:"Column of a CSV file with the values: its name or its number."`
	Until    string `placeholder:"TIME" help:"End for values without one, for example 30d (default: by type, as for indicators add)."`
	TLP      string `name:"tlp" placeholder:"WORD" help:"Label for values without one (default: amber)."`
	User     string `placeholder:"NAME" help:"User name for the URL."`
	Password string `env:"AURORAMESH_IMPORT_PASSWORD" placeholder:"TEXT" help:"Password for the URL (${env})."`
	Yes      bool   `short:"y" help:"Permit an import that withdraws more than half of the list."`
}

func (*importCmd) Help() string {
	return `An import adds new values, withdraws those that the list had before and has no more, and extends the others. If the
source is empty, incomplete or has more than 100,000 values, nothing changes.

Examples:
  auroramesh indicators import blocked.txt --list blocked
  auroramesh indicators import https://misp.example/feed/ --list misp-feed
  auroramesh indicators import https://taxii.example/api/collections/91a7b528/ --list partner --user soc`
}

// guardFrom is the number of withdrawals from which an import needs a confirmation if it withdraws more than half of a list.
const guardFrom = 10

// readTimeout limits the time for reading a source.
const readTimeout = 10 * time.Minute

// Run imports a list of indicators.
func (c *importCmd) Run(ctx context.Context, env *program.Env) error {
	now := time.Now()
	until, err := flagvalue.ParseUntil(c.Until, now)
	if err != nil {
		return err
	}
	var wrong fault.Fields
	if c.Format != "" && !slices.Contains(feed.Formats(), c.Format) {
		wrong.Add("format", c.Format, "text, csv, misp or taxii")
	}
	tlp := federation.ParseTLP(c.TLP)
	if c.TLP != "" && !tlp.Valid() {
		wrong.Add("tlp", c.TLP, federation.TLPForm)
	}
	if err := wrong.Err("the flags are not valid"); err != nil {
		return err
	}
	client, err := c.Client(env)
	if err != nil {
		return err
	}
	readCtx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	list, err := feed.Source{
		Location: c.Source, Stdin: env.In, Format: c.Format, Column: c.Column, User: c.User, Password: c.Password,
		Client: http.DefaultClient, Now: now,
	}.Read(readCtx)
	if err != nil {
		return fmt.Errorf("%w; nothing was changed", err)
	}
	if err := rejectedValues(env.Err, list.Rejected); err != nil {
		return err
	}
	if len(list.Items) == 0 {
		return fault.New(fault.Invalid, "%s has no value that can be an indicator; nothing was changed", c.Source)
	}
	known, err := activeList(ctx, client, c.Name)
	if err != nil {
		return err
	}
	before := len(known)
	var added []ask.IndicatorInput
	for _, item := range list.Items {
		input := ask.IndicatorInput{Type: item.Type, Value: item.Value, Reason: item.Reason, TLP: item.TLP, Until: until}
		if input.TLP == "" {
			input.TLP = tlp.OrDefault()
		}
		if !item.Until.IsZero() {
			input.Until = &item.Until
		}
		key := [2]string{item.Type, item.Value}
		if was, ok := known[key]; !ok || isOutdated(was, input, !item.Until.IsZero(), now) {
			added = append(added, input)
		}
		delete(known, key)
	}
	total := len(list.Items)
	if gone := len(known); gone >= guardFrom && 2*gone > before && !c.Yes {
		return fault.New(fault.Conflict, "the import would withdraw %d of the %d values of the list; nothing was changed. If that is right, use --yes", gone, before)
	}
	result := ask.IndicatorsAdded{}
	for some := range slices.Chunk(added, ask.MaxIndicators) {
		// The values come from a list, so they do not show what this site has seen.
		r, err := client.AddIndicators(ctx, ask.NewIndicators{Items: some, List: c.Name, Confirm: true})
		if err != nil {
			return err
		}
		result.Added += r.Added
	}
	withdrawn, err := withdrawAll(ctx, client, known)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(env.Out, "%d values: %d added or extended, %d withdrawn, %d rejected, %d skipped.\n", total,
		result.Added, withdrawn, len(list.Rejected), list.Skipped)
	return err
}

// isOutdated reports whether an indicator must be added again: with another label or end date, or because half of its time
// has passed.
func isOutdated(was federation.Indicator, now ask.IndicatorInput, hasEnd bool, at time.Time) bool {
	if was.TLP != now.TLP || was.Reason != now.Reason {
		return true
	}
	if hasEnd {
		return !was.Until.Equal(now.Until.Truncate(time.Microsecond))
	}
	return was.Until.Sub(at) < was.Until.Sub(was.Updated)/2
}

// activeList returns the active indicators that the site has imported from a list, by type and value.
func activeList(ctx context.Context, client *apiclient.Client, name string) (map[[2]string]federation.Indicator, error) {
	known, after := map[[2]string]federation.Indicator{}, time.Unix(0, 0)
	for {
		page, err := client.Indicators(ctx, federation.IndicatorQuery{Page: ask.Page{Limit: ask.MaxLimit}, List: name, Site: federation.OriginLocal, After: &after})
		if err != nil {
			return nil, err
		}
		for _, i := range page.Items {
			known[[2]string{i.Type, i.Value}], after = i, i.Added
		}
		if !page.More {
			return known, nil
		}
	}
}

func withdrawAll(ctx context.Context, client *apiclient.Client, gone map[[2]string]federation.Indicator) (withdrawn int, err error) {
	var items []ask.IndicatorInput
	for key := range gone {
		items = append(items, ask.IndicatorInput{Type: key[0], Value: key[1]})
	}
	for some := range slices.Chunk(items, ask.MaxIndicators) {
		r, err := client.WithdrawIndicators(ctx, ask.WithdrawnIndicators{Items: some})
		if err != nil {
			return withdrawn, err
		}
		withdrawn += r.Withdrawn
	}
	return withdrawn, nil
}

// maxShownRejections is the number of rejected values that an import prints.
const maxShownRejections = 20

func rejectedValues(w io.Writer, all []feed.Rejected) error {
	for _, r := range all[:min(len(all), maxShownRejections)] {
		if _, err := fmt.Fprintf(w, "%s: %s is %s\n", output.Plain(r.Where), output.Short(r.Value, 80),
			output.Plain(r.Why)); err != nil {
			return err
		}
	}
	if more := len(all) - maxShownRejections; more > 0 {
		if _, err := fmt.Fprintf(w, "and %d more rejected values\n", more); err != nil {
			return err
		}
	}
	return nil
}
