package sources

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/auroramesh/auroramesh/internal/admin"
	"github.com/auroramesh/auroramesh/internal/source"
	"github.com/auroramesh/auroramesh/internal/source/sensor"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// maxSamples is the number of records or values that a test returns.
const maxSamples = 3

// errSampled ends the reading for a test.
var errSampled = errors.New("the sample is complete")

// testSource reads the first records of a source. It stores nothing and moves no cursor.
func (s *sources) testSource(ctx context.Context, of admin.Named) (admin.TestResult, error) {
	all, err := s.configured()
	if err != nil {
		return admin.TestResult{}, fault.New(fault.Conflict, "%v", err)
	}
	i := slices.IndexFunc(all, func(src source.Source) bool { return src.Name == of.Name })
	if i < 0 {
		return admin.TestResult{}, fault.New(fault.NotFound, "there is no source %.100q in the file SOURCES_FILE", of.Name)
	}
	src, command := all[i], "`auroramesh sources test "+of.Name+"`"
	if kind := src.Kind(); kind == federation.SourceSyslog || kind == federation.SourceHTTP {
		return admin.TestResult{}, fault.New(fault.Conflict, "this source waits for its senders: send a record, and see its counts")
	}
	if host, err := os.Hostname(); err == nil && !src.RunsOn(host) {
		return admin.TestResult{}, fault.New(fault.Conflict, "this source runs on %s: run %s there", src.Host, command)
	}
	ctx, cancel := context.WithTimeout(ctx, admin.TestTime)
	defer cancel()
	var result admin.TestResult
	switch result.Samples, err = s.sample(ctx, src); {
	case err != nil && ctx.Err() != nil:
		result.Text = fmt.Sprintf("The test of %s has not finished within %v. To wait longer, run %s.", src.Name,
			admin.TestTime, command)
	case err != nil:
		result.Text = fmt.Sprintf("The test of %s has failed: %v", src.Name, err)
	case len(result.Samples) == 0:
		result.Works, result.Text = true, src.Name+" can be read, but has nothing to import yet."
	default:
		result.Works, result.Text = true, src.Name+" works. Nothing was stored."
	}
	return result, nil
}

// sample describes the first records or values of a source. A rejected record is an error.
func (s *sources) sample(ctx context.Context, src source.Source) (samples []string, err error) {
	if src.Kind() == federation.SourceIndicators {
		d, err := src.Download(ctx, "", nil, s.indicators, s.now())
		for _, item := range d.Items[:min(len(d.Items), maxSamples)] {
			samples = append(samples, item.Value)
		}
		return samples, err
	}
	if info, err := os.Stat(src.File); err == nil && !info.Mode().IsRegular() && !info.IsDir() { // such as a pipe
		return nil, fmt.Errorf("%s is not a regular file", src.File)
	}
	mappings, _ := s.mappings.Read() // /health shows the invalid ones
	o, err := src.Options(mappings, s.Home)
	if err != nil {
		return nil, err
	}
	err = src.Sample(ctx, o, s.now, func(r sensor.Record) error {
		switch r = src.Filter(r); {
		case r.Skipped != "":
			return nil
		case r.Refused != nil:
			return fmt.Errorf("a record would be rejected: %w", r.Refused)
		}
		if samples = append(samples, string(r.Alert.Severity)+": "+r.Alert.Title); len(samples) == maxSamples {
			return errSampled
		}
		return nil
	})
	if errors.Is(err, errSampled) {
		err = nil
	}
	return samples, err
}
