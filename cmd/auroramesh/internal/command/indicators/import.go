package indicators

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/flagvalue"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/siteclient"
	"github.com/auroramesh/auroramesh/internal/indicator/feed"
	"github.com/auroramesh/auroramesh/internal/indicator/indicatorimport"
	"github.com/auroramesh/auroramesh/internal/kit/cafile"
	"github.com/auroramesh/auroramesh/internal/kit/textfile"
	"github.com/auroramesh/auroramesh/internal/sharing/label"
	"github.com/auroramesh/auroramesh/internal/source"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

type importCmd struct {
	siteclient.Flags
	Source          string   `arg:"" help:"File, folder or URL: text, CSV, JSON Lines, a MISP feed or event, a STIX bundle, or a TAXII 2.1 collection. - is standard input."`
	Name            string   `name:"list" required:"" placeholder:"NAME" help:"Name of the list. The next import with this name withdraws the values that are missing."`
	Format          string   `placeholder:"WORD" help:"Format, if it is not recognised: text, csv, misp, stix or taxii."`
	Column          string   `placeholder:"NAME" help:"Column of a CSV file with the values: its name or its number, or several with commas. Default: a column such as value or indicator, or else all columns such as domain and ip, or else the column with clearly the most values. Columns of hashes or defanged values count too. If two columns fit, the stored values of the list decide."`
	Until           string   `placeholder:"TIME" help:"End for values without one, also for active ones, for example 30d (default: by type, as for indicators add)."`
	TLP             string   `name:"tlp" placeholder:"WORD" help:"Label for values without one (default: the stored label, or amber)."`
	Marking         []string `sep:"none" placeholder:"MARKING=LABEL" help:"Label for a marking that is unknown, or none if it restricts nothing."`
	User            string   `placeholder:"NAME" help:"User name for the URL."`
	Password        string   `env:"AURORAMESH_IMPORT_PASSWORD" placeholder:"TEXT" help:"Password for the URL (${env})."`
	Token           string   `env:"AURORAMESH_IMPORT_TOKEN" placeholder:"TEXT" help:"Bearer token for the URL (${env})."`
	Header          []string `env:"AURORAMESH_IMPORT_HEADER" sep:"none" placeholder:"NAME:VALUE" help:"Header for the URL, or @FILE with one header per line (${env})."`
	CAFile          string   `name:"ca-file" placeholder:"FILE" help:"PEM file with the authority of the certificate of the URL (default: those of the system)."`
	MaxAge          string   `placeholder:"AGE" help:"Skip the values that the source last changed or saw longer ago, for example 180d. Without it, the import warns of addresses older than a year."`
	AllAttributes   bool     `help:"Also import the attributes of MISP that lack to_ids."`
	KeepAllowed     bool     `help:"Also import the rows with a word such as allowed or benign, for example those of a log."`
	Private         bool     `help:"Put private and reserved addresses into block lists too, and import whole ranges such as 10.0.0.0/8."`
	DryRun          bool     `help:"Show what the import would change, and change nothing."`
	ShareRestricted bool     `help:"Also import values that occur here only in amber+strict or red alerts. All sites receive them."`
	Yes             bool     `short:"y" help:"Permit an import that withdraws more than half of the list."`
}

func (*importCmd) Help() string {
	return `An import adds new values, withdraws those that the list had before and has no more, and extends the others. If the
source is empty, incomplete or has more than 150,000 values, nothing changes. The command prints what it has left out.

Messages show no passwords, tokens, headers or queries of URLs. After the status 429, the import retries up to five
times.

Examples:
  auroramesh indicators import blocked.txt --list blocked
  auroramesh indicators import https://misp.example/feed/ --list misp-feed
  auroramesh indicators import https://taxii.example/api/collections/91a7b528/ --list partner --user soc`
}

// readTimeout limits the time for reading a source.
const readTimeout = 10 * time.Minute

// Run imports a list of indicators.
func (c *importCmd) Run(ctx context.Context, env *program.Env, client *apiclient.Client) error {
	program.LimitGarbage(program.ListGarbage)
	now := time.Now()
	until, err := flagvalue.ParseUntil(c.Until, now)
	if err != nil {
		return err
	}
	var wrong fault.Fields
	if c.Format != "" && !slices.Contains(feed.Formats(), c.Format) {
		wrong.Add("format", c.Format, "text, csv, misp, stix or taxii")
	}
	tlp := federation.ParseTLP(c.TLP)
	if c.TLP != "" && !tlp.Valid() {
		wrong.Add("tlp", c.TLP, federation.TLPForm)
	}
	markings := label.ParseMarkings(&wrong, c.Marking)
	maxAge, err := flagvalue.ParseAge(c.MaxAge)
	if err != nil {
		wrong.Add("max-age", c.MaxAge, "an age such as 12h or 180d")
	}
	header := c.header(&wrong)
	transport, err := cafile.Transport(c.CAFile)
	if err != nil {
		wrong.Add("ca-file", c.CAFile, "a file with a certificate in PEM: "+err.Error())
	}
	if err := wrong.Err("the flags are not valid"); err != nil {
		return err
	}
	defer transport.CloseIdleConnections()
	readCtx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	source := feed.Source{
		Location: c.Source, Stdin: env.In, Format: c.Format, Column: c.Column, User: c.User, Password: c.Password,
		Client: &http.Client{Transport: transport}, Now: now, MaxAge: maxAge,
		AllAttributes: c.AllAttributes, KeepAllowed: c.KeepAllowed,
	}.WithMarkings(markings).WithHeader(header).WithStored(indicatorimport.Stored(ctx, client.Indicators, c.Name))
	list, err := source.Read(readCtx)
	if err != nil {
		return fmt.Errorf("%w; nothing was changed", cafile.WithRemedy(err, "--ca-file"))
	}
	if err := rejectedValues(env.Err, list.Rejected); err != nil {
		return err
	}
	c.warn(env.Err, list)
	request, err := indicatorimport.Request(list, source.Name())
	if err != nil {
		return err
	}
	request.List, request.Until, request.TLP, request.Confirm = c.Name, until, tlp, c.Yes
	request.Private, request.DryRun, request.SharesRestricted = c.Private, c.DryRun, c.ShareRestricted
	result, err := client.ImportIndicators(ctx, request)
	if fault.Is(err, fault.Conflict) {
		if problem, ok := strings.CutSuffix(fault.Of(err).Message, indicatorimport.HowToConfirm); ok {
			return fault.New(fault.Conflict, "%suse --yes", problem)
		}
	}
	if err != nil {
		return err
	}
	if result.Excluded > 0 {
		fmt.Fprintf(env.Err, "left out: values that a person has withdrawn (indicators add restores them): %d\n",
			result.Excluded)
	}
	if result.Restricted > 0 {
		fmt.Fprintf(env.Err, "left out: values that occur here only in alerts that must not leave this site "+
			"(--share-restricted sends them to all sites, --tlp red only watches them): %d\n", result.Restricted)
	}
	for _, line := range indicatorimport.Notes(result, "--private") {
		fmt.Fprintln(env.Err, output.Plain(line))
	}
	if result.Preview != nil {
		writePreview(env.Out, result)
	}
	return env.Printf("%d values: %d added or extended, %d withdrawn, %d rejected, %d skipped.\n",
		result.Values, result.Added, result.Withdrawn, len(list.Rejected),
		list.Skipped+result.Excluded+result.Restricted+result.Private)
}

// writePreview writes the changes of a dry run.
func writePreview(w io.Writer, result ask.IndicatorsImported) {
	write := func(sign string, values []string, total int) {
		for _, v := range values {
			fmt.Fprintln(w, sign, output.Plain(v))
		}
		if total > len(values) {
			fmt.Fprintf(w, "%s (%d not shown)\n", sign, total-len(values))
		}
	}
	write("+", result.Preview.Added, result.Added)
	write("-", result.Preview.Withdrawn, result.Withdrawn)
	if result.Preview.NeedsConfirm {
		fmt.Fprintln(w, "The import needs --yes, because it withdraws more than half of the list.")
	}
	fmt.Fprintln(w, "Dry run: nothing was changed. The import would have this result:")
}

// header returns the headers for the URL. Its errors do not contain their values, which are secret.
func (c *importCmd) header(wrong *fault.Fields) http.Header {
	var lines []string
	for _, text := range c.Header {
		if name, ok := strings.CutPrefix(text, "@"); ok {
			data, err := textfile.Read(name)
			if err != nil {
				wrong.Add("header", text, "a file that can be read: "+err.Error())
			}
			text = string(data)
		}
		lines = append(lines, text)
	}
	if token := strings.TrimSpace(c.Token); token != "" {
		lines = append(lines, "Authorization: Bearer "+token)
	}
	header := http.Header{}
	if !source.AddHeaders(header, strings.Join(lines, "\n")) {
		wrong.Add("header", "", "NAME: VALUE, or @FILE with one such header per line")
	}
	return header
}

// warn prints what the import leaves out, and what needs the attention of the user.
func (c *importCmd) warn(w io.Writer, list feed.List) {
	for _, o := range list.Omitted {
		fmt.Fprintf(w, "left out: %s: %d, first at %s\n", o.What, o.Count, output.Short(o.First, 80))
	}
	output.WriteWarnings(w, list.Warnings...)
	for _, marking := range list.Unresolved {
		fmt.Fprintln(w, "auroramesh:", label.Warning(output.Short(marking, 100)))
	}
	if list.Old > 0 && c.MaxAge == "" {
		fmt.Fprintf(w, "auroramesh: warning: entries with an address older than a year: %d. To skip them, use --max-age 365d\n",
			list.Old)
	}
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
