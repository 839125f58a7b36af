// Package ingest implements "auroramesh ingest": read the files of sensors and raise their alerts.
package ingest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/siteclient"
	"github.com/auroramesh/auroramesh/internal/sharing/label"
	"github.com/auroramesh/auroramesh/internal/source/raisebatch"
	"github.com/auroramesh/auroramesh/internal/source/sensor"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Command contains the flags of "auroramesh ingest".
type Command struct {
	siteclient.Flags
	Format      string   `default:"auto" placeholder:"NAME" help:"Format of the files, such as suricata or cef (default ${default}: detect it for each record)."`
	Mapping     []string `placeholder:"FILE" help:"Read a format of your own, which FILE describes."`
	Explain     bool     `help:"Show how a record is converted, and send nothing."`
	Line        int      `default:"1" placeholder:"N" help:"Explain a record at or after line N (default ${default})."`
	Record      int      `default:"1" placeholder:"N" help:"Explain the Nth record from that line on (default ${default})."`
	Follow      bool     `short:"f" help:"Read new records of a growing file, also after its rotation, until Ctrl-C. Wait for a site that is not up."`
	Concurrency int      `hidden:"" help:"Has no effect."`
	State       string   `placeholder:"FILE" help:"Store the position in each file in FILE, and continue there."`
	HomeNet     []string `placeholder:"CIDR,..." help:"Your public networks. Their addresses are assets, not IOCs."`
	HomeDomain  []string `placeholder:"DOMAIN,..." help:"Your domains. Their hosts are assets, and their URLs and email addresses are no IOCs."`
	Timezone    string   `placeholder:"ZONE" help:"Time zone of times without one, such as Europe/Berlin or Local (default UTC)."`
	Marking     []string `sep:"none" placeholder:"MARKING=LABEL" help:"Label for a marking that is unknown, or none if it restricts nothing."`
	JSON        bool     `name:"json" help:"Print the summary as JSON."`
	Files       []string `arg:"" name:"file" help:"Files to read; - is standard input."`
}

// Help returns the details for --help.
func (*Command) Help() string {
	return `Turns what sensors write into alerts. Reads JSON, CSV, CEF, LEEF, Zeek logs, and the
syslog of FortiGate, Palo Alto, Cisco and Sophos firewalls. Files can have any size, and can
be compressed with gzip, bzip2 or zstd. docs/reference/formats.md lists all formats, and
docs/connect/ingest.md shows how to describe your own.

It is safe to read a file again: the site recognises its records. If the site requires a key,
the scope alerts:raise is enough. If the site becomes unreachable, the command waits; at the
start, it waits only with --follow.

The summary has the number of records per outcome, the gaps in a log, and the first 20
rejected records with line and reason. With --follow, up to 20 are printed per minute.

The exit code is 2 if some records were rejected, and if a flag is invalid or a file cannot
be opened; then no file is read. It is 1 if a file could not be read to its end, and 5 if
the site is unreachable. Skipped records and gaps do not change it.

Examples:
  auroramesh ingest eve.json
  auroramesh ingest --explain --mapping my-proxy.yaml proxy.csv
  auroramesh ingest --follow --state /var/lib/auroramesh/eve.state /var/log/suricata/eve.json
  auroramesh ingest --format wazuh alerts.json.gz`
}

// pollInterval is the interval between checks of a followed file.
const pollInterval = 250 * time.Millisecond

// options returns the options for reading records, or an error that lists all invalid flags.
func (c *Command) options() (sensor.Options, error) {
	o := sensor.Options{Format: sensor.Format(c.Format)}
	var wrong fault.Fields
	for _, path := range c.Mapping {
		m, err := sensor.ReadMappingFile(path)
		if err != nil {
			wrong.Add("mapping", path, fmt.Sprintf("a file that describes a format (%v)", err))
			continue
		}
		o.Mappings = append(o.Mappings, m)
	}
	if len(o.Mappings) == 1 && len(o.Mappings[0].When) == 0 && o.Format == sensor.Auto {
		o.Format = sensor.Format(o.Mappings[0].Format) // without a condition, it is meant for all records
	}
	if err := o.CheckFormat(); err != nil {
		wrong.Add("format", c.Format, sensor.FormatNames(o.Mappings...))
	}
	o.Markings = label.ParseMarkings(&wrong, c.Marking)
	for _, s := range c.HomeNet {
		p, err := netip.ParsePrefix(s)
		if err != nil {
			wrong.Add("home-net", s, "a network such as 203.0.113.0/24")
			continue
		}
		o.Home = append(o.Home, p.Masked())
	}
	for _, s := range c.HomeDomain {
		if !o.AddHome(s) {
			wrong.Add("home-domain", s, "a domain such as example.com")
		}
	}
	if c.Timezone != "" {
		var err error
		if o.Zone, err = time.LoadLocation(c.Timezone); err != nil {
			wrong.Add("timezone", c.Timezone, "a time zone such as Europe/Berlin")
		}
	}
	for name, n := range map[string]int{"line": c.Line, "record": c.Record} {
		if n < 1 {
			wrong.Add(name, strconv.Itoa(n), "a whole number from 1 on")
		}
	}
	stdin, stream := 0, ""
	for _, f := range c.Files {
		if f == "-" {
			stdin++
		} else if err := checkReadable(f); err != nil {
			wrong.Add("file", f, fmt.Sprintf("a file that can be read (%v)", err))
		}
		if isStream(f) && f != os.DevNull {
			stream = f
		}
	}
	switch {
	case stdin > 1:
		wrong.Add("file", "-", "standard input once")
	case stream != "" && c.State != "":
		wrong.Add("state", c.State, "files only: standard input and pipes cannot be read from the middle")
	}
	if c.Follow && (len(c.Files) != 1 || stream != "") {
		wrong.Add("follow", strings.Join(c.Files, " "), "one file that is not standard input or a pipe")
	}
	return o, wrong.Err("the flags are not valid")
}

// isStream reports whether a file can be read only once and from its start.
func isStream(path string) bool {
	info, err := os.Stat(path)
	return path == "-" || err == nil && info.Mode()&(os.ModeNamedPipe|os.ModeCharDevice) != 0
}

// checkReadable returns an error, without the name of the file, if the file cannot be opened. It does not try to open a
// pipe, because closing the pipe would end the program that writes to it.
func checkReadable(path string) error {
	info, err := os.Stat(path)
	switch {
	case err == nil && info.IsDir():
		return errors.New("it is a directory")
	case err == nil && info.Mode().IsRegular():
		var f *os.File
		if f, err = os.Open(path); err == nil {
			return f.Close()
		}
	}
	if p := new(os.PathError); errors.As(err, &p) {
		return p.Err
	}
	return err
}

// Run reads the files and raises their alerts.
func (c *Command) Run(ctx context.Context, env *program.Env) error {
	options, err := c.options()
	if err != nil {
		return err
	}
	if c.Explain {
		return c.explain(options, env)
	}
	in := &ingestion{
		options: options, follow: c.Follow, in: env.In,
		bar: output.NewProgress(env.Err, "reading"), summary: summary{Skipped: map[string]int{}}, started: time.Now(),
	}
	if in.positions, err = openPositions(c.State); err != nil {
		return err
	}
	if err := in.markStarts(c.Files); err != nil {
		return err
	}
	var base string
	if in.raise, base, err = c.connect(ctx, env, siteclient.NewOutage(in.bar.Printf)); err != nil {
		if c.Follow && ctx.Err() != nil { // Ctrl-C while it waits for the site
			return nil
		}
		return err
	}
	err = in.files(ctx, c.Files)
	in.bar.End()
	if err := in.report(env, c.JSON, base); err != nil {
		return err
	}
	switch {
	case err != nil && ctx.Err() != nil && c.Follow: // Ctrl-C is the normal end of --follow
	case err != nil:
		return err
	}
	if in.summary.Refused > 0 {
		return fault.New(fault.Invalid, "%d of %d records were rejected", in.summary.Refused, in.summary.Read)
	}
	return nil
}

// ingestion is the state of one run of the command.
type ingestion struct {
	options   sensor.Options
	follow    bool
	in        io.Reader
	raise     raiseFunc
	positions *positions
	bar       *output.Progress
	summary   summary
	started   time.Time
	// The numbers of printed lines about single records.
	rejections, warnings quota
}

// files reads the files one after the other. After an error in one file, it continues with the next file. At the end,
// it returns the last error.
func (in *ingestion) files(ctx context.Context, paths []string) error {
	var failed error
	for _, path := range paths {
		err := in.file(ctx, path)
		if ctx.Err() != nil || errors.Is(err, errStop) {
			return err
		}
		if err != nil {
			if p := new(os.PathError); !errors.As(err, &p) { // a PathError already contains the path
				err = fmt.Errorf("%s: %w", path, err)
			}
			if failed != nil {
				in.bar.Printf("auroramesh: %v", failed)
			}
			failed = err
		}
	}
	return failed
}

// errStop is part of each error that affects all files. Such an error ends the run.
var errStop = errors.New("the site accepts no alerts")

// ingested is a record and the result of raising its alert.
type ingested struct {
	sensor.Record
	broken error // reading failed, so there are no more records
	raised
}

// records raises the alerts of all records of an input.
func (in *ingestion) records(ctx context.Context, src input) error {
	items := func(yield func(ingested) bool) {
		for rec, err := range src.records {
			if !yield(ingested{Record: rec, broken: err}) {
				return
			}
		}
	}
	return raisebatch.Collect(ctx, items, func(batch []ingested) error {
		in.raiseAll(ctx, batch)
		for _, t := range batch {
			if t.broken != nil {
				return brokenError{t.broken}
			}
			if err := in.count(src.name, t); err != nil {
				return err
			}
			in.bar.Set(t.Next.Offset)
			if src.keep != nil {
				src.keep(t.Next)
			}
		}
		return in.positions.saveIfDue()
	})
}

// raiseAll raises the alerts of a batch and stores the results in the batch.
func (in *ingestion) raiseAll(ctx context.Context, batch []ingested) {
	var alerts []federation.NewAlert
	var indexes []int // of the records that are alerts
	for i, t := range batch {
		if t.Alert != nil && t.broken == nil {
			alerts, indexes = append(alerts, *t.Alert), append(indexes, i)
		}
	}
	if len(alerts) == 0 {
		return
	}
	for i, result := range in.raise(ctx, alerts) {
		batch[indexes[i]].raised = result
	}
}

// count adds a record to the summary. If count returns an error, the run must end.
func (in *ingestion) count(path string, t ingested) error {
	s := &in.summary
	switch {
	case t.Refused != nil:
		in.reject(path, t.Line, t.Refused)
	case t.Skipped != "":
		s.Skipped[t.Skipped]++
	case t.err != nil:
		switch f := fault.Of(t.err); {
		case errors.Is(t.err, context.Canceled):
			return t.err
		case f.Code == fault.Invalid, f.Code == fault.TooLarge, f.Code == fault.Conflict, f.Code == fault.Internal &&
			isFault(t.err):
			in.reject(path, t.Line, t.err)
		default:
			return fmt.Errorf("%s, line %d: %w: %w", path, t.Line, errStop, t.err)
		}
	case t.outcome == federation.Created:
		s.New++
	case t.outcome == federation.Skipped:
		s.Skipped["needs no action"]++
	case t.outcome == federation.Occurred:
		s.Occurrences++
		s.Duplicates++
	default:
		s.Known++
		s.Duplicates++
	}
	s.Read++
	if t.Alert != nil {
		s.UnreadableIOCs += len(t.Alert.IOCs.Unreadable)
		if isCut(t.Alert.Title, federation.MaxTitle) || isCut(t.Alert.Description, federation.MaxDescription) {
			s.Shortened++
		}
	}
	if m := t.Unresolved; m != "" && len(s.Unresolved) < maxRejections && !slices.Contains(s.Unresolved, m) {
		s.Unresolved = append(s.Unresolved, m)
		in.bar.Printf("auroramesh: %s, line %d: %s", output.Plain(path), t.Line, label.Warning(output.Plain(m)))
	}
	if t.Warning != "" {
		if s.Incomplete++; in.mayPrint(&in.warnings, "warnings") {
			in.bar.Printf("auroramesh: warning: %s, line %d: %s", output.Plain(path), t.Line, output.Short(t.Warning, 300))
		}
	}
	for _, w := range t.warnings {
		if w.Name == "tlp" {
			s.keepLabel(path, t.Line, w)
		} else {
			s.UnreadableIOCs++
		}
	}
	return nil
}

// reject adds a rejected record to the summary. With --follow it also prints it, because the summary comes only at the
// end.
func (in *ingestion) reject(path string, line int, reason error) {
	in.summary.reject(path, line, reason)
	if in.follow && in.mayPrint(&in.rejections, "rejections") {
		in.bar.Printf("auroramesh: rejected: %s, line %d: %s", output.Plain(path), line, output.Short(reason.Error(), 300))
	}
}

// isFault reports whether err contains a [fault.Error].
func isFault(err error) bool {
	var f *fault.Error
	return errors.As(err, &f)
}
