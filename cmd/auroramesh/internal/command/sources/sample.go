package sources

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/internal/sharing/label"
	"github.com/auroramesh/auroramesh/internal/source"
	"github.com/auroramesh/auroramesh/internal/source/sensor"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

type testCmd struct {
	Source  string        `arg:"" help:"Name of the source."`
	File    string        `env:"SOURCES_FILE" placeholder:"FILE" help:"File with the sources (default: ${env})."`
	Records int           `default:"3" placeholder:"N" help:"Number of records to show (default ${default})."`
	Wait    time.Duration `default:"1m" placeholder:"TIME" help:"Longest time to read a file or a product, or to wait for syslog (default ${default})."`
}

func (*testCmd) Help() string {
	return `Runs the source on this machine, as you. It stores nothing, moves no cursor, and needs no running site. For syslog, the
port must be free, and the messages that arrive during the test do not reach the site. It reads INGEST_MAPPINGS_DIR and
INGEST_HOME from the settings of the site. The exit code is 2 if a record would be rejected, and 1 or 5 if the source
cannot be read.

` + examples
}

// Run shows the first records of a source.
func (c *testCmd) Run(ctx context.Context, env *program.Env) error {
	var wrong fault.Fields
	if c.Records < 1 {
		wrong.Add("records", fmt.Sprint(c.Records), "a whole number from 1 on")
	}
	if c.Wait <= 0 {
		wrong.Add("wait", c.Wait.String(), "a time such as 30s")
	}
	if err := wrong.Err("the flags are not valid"); err != nil {
		return err
	}
	all, err := readSources(env, c.File)
	if err != nil {
		return err
	}
	src, err := all.Find(c.Source)
	if err != nil {
		return err
	}
	if err := all.check(src); err != nil {
		return err
	}
	switch src.Kind() {
	case federation.SourceIndicators:
		return c.testList(ctx, env, src)
	case federation.SourceHTTP:
		return fault.New(fault.Invalid, "%s sends its records itself: to try one, use auroramesh ingest --explain FILE", src.Name)
	default:
	}
	o, err := src.Options(all.mappings, all.home)
	if err != nil {
		return err
	}
	reading, cancel := context.WithTimeout(ctx, c.Wait)
	defer cancel()
	s := &sample{source: src, out: env.Out, wanted: c.Records, skipped: map[string]int{}}
	err = s.read(reading, env, o)
	if err != nil && !errors.Is(err, errEnough) && (reading.Err() == nil || s.count() == 0) {
		return err
	}
	return s.finish()
}

// errEnough ends the reading of a source.
var errEnough = errors.New("the sample is complete")

// sample prints the first records of a source that are not skipped.
type sample struct {
	source                  source.Source
	out                     io.Writer
	wanted, shown, rejected int
	skipped                 map[string]int // by kind
}

func (s *sample) count() int { return s.shown + len(s.skipped) }

func (s *sample) read(ctx context.Context, env *program.Env, o sensor.Options) error {
	if s.source.Kind() == federation.SourceSyslog {
		return s.listen(ctx, env, o)
	}
	return s.source.Sample(ctx, o, time.Now, s.add)
}

func (s *sample) listen(ctx context.Context, env *program.Env, o sensor.Options) error {
	src := s.source
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	l, err := src.Listen(ctx, slog.New(slog.DiscardHandler), func(int) {})
	if err != nil {
		return fmt.Errorf("%w; if the site listens there, see auroramesh sources and auroramesh sources rejected", err)
	}
	fmt.Fprintf(env.Err, "Listening at %s. Send messages, or press Ctrl-C.\n", src.Syslog)
	for m := range l.Messages {
		if err == nil {
			err = s.add(src.ConvertMessage(m, o))
		}
		if err != nil {
			stop()
		}
	}
	return cmp.Or(l.Err(), err)
}

// add prints or counts a record. It returns errEnough after the last one that is wanted.
func (s *sample) add(r sensor.Record) error {
	if r = s.source.Filter(r); r.Skipped != "" {
		s.skipped[r.Skipped]++
		return nil
	}
	var sheet output.Sheet
	if s.shown++; r.Refused != nil {
		s.rejected++
		sheet.Field("result", "rejected: "+r.Refused.Error())
		sheet.Field("record", output.Short(r.Text, 300))
	} else {
		s.source.Label(r.Alert)
		describe(&sheet, r)
	}
	if err := sheet.Print(s.out); err != nil {
		return err
	}
	if fmt.Fprintln(s.out); s.shown == s.wanted {
		return errEnough
	}
	return nil
}

// describe adds the fields of the alert of a record.
func describe(sheet *output.Sheet, r sensor.Record) {
	a, result := r.Alert, "an alert"
	if a.Closed {
		result = "the sensor needs no action"
	}
	var iocs []string
	for _, i := range a.IOCs.Items {
		iocs = append(iocs, i.Value)
	}
	sheet.Field("result", result)
	sheet.Field("title", a.Title)
	sheet.Field("severity", string(a.Severity))
	sheet.Field("source", a.Source)
	if a.ObservedAt != nil {
		sheet.Field("observed", output.Stamp(a.ObservedAt))
	}
	sheet.Field("label", string(a.TLP.OrDefault()))
	sheet.Field("assets", output.Short(strings.Join(a.AffectedAssets, ", "), 200))
	sheet.Field("IOCs", output.Short(strings.Join(iocs, ", "), 200))
	if r.Warning != "" {
		sheet.Field("warning", r.Warning)
	}
	if r.Unresolved != "" {
		sheet.Field("warning", label.Warning(r.Unresolved))
	}
}

// finish prints the summary.
func (s *sample) finish() error {
	src := s.source
	for _, kind := range slices.Sorted(maps.Keys(s.skipped)) {
		fmt.Fprintf(s.out, "skipped: %s: %d\n", output.Plain(kind), s.skipped[kind])
	}
	switch {
	case s.rejected > 0:
		return fault.New(fault.Invalid, "%d of %d records would be rejected", s.rejected, s.shown)
	case s.count() == 0 && src.Kind() == federation.SourceSyslog:
		return fault.New(fault.Unavailable, "no message has arrived at %s", src.Syslog)
	case s.shown == 0:
		fmt.Fprintf(s.out, "%s can be read, but has no alerts yet.\n", src.Name)
	default:
		fmt.Fprintf(s.out, "%s works. Nothing was stored.\n", src.Name)
	}
	return nil
}

// testList shows the first values of a list of indicators.
func (c *testCmd) testList(ctx context.Context, env *program.Env, src source.Source) error {
	withoutSite := func(context.Context, federation.IndicatorQuery) (ask.List[federation.Indicator], error) {
		return ask.List[federation.Indicator]{}, errors.New("only the site has them, so see `auroramesh sources`")
	}
	d, err := src.Download(ctx, "", nil, withoutSite, time.Now())
	for _, r := range d.Rejected[:min(len(d.Rejected), c.Records)] {
		fmt.Fprintf(env.Err, "%s: %s is %s\n", output.Plain(r.Where), output.Short(r.Value, 80), output.Plain(r.Why))
	}
	if err != nil {
		return err
	}
	t := output.NewTable(env.Out, "TYPE", "VALUE", "LABEL", "REASON")
	for _, i := range d.Items[:min(len(d.Items), c.Records)] {
		t.Row(i.Type, output.Short(i.Value, 80), string(cmp.Or(i.TLP, src.TLP).OrDefault()),
			output.OrDash(output.Short(i.Reason, 60)))
	}
	if err := t.Print(env.Out); err != nil {
		return err
	}
	for _, marking := range d.Unresolved {
		fmt.Fprintln(env.Err, "auroramesh:", label.Warning(output.Short(marking, 100)))
	}
	return env.Printf("%d values, %d rejected, %d skipped. Nothing was stored.\n", len(d.Items),
		len(d.Rejected), d.Skipped)
}
