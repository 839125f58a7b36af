// Package cortex runs an analyzer of TheHive's Cortex as an own function. It calls the analyzer once per fitting IOC,
// and converts its taxonomies to verdicts.
package cortex

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/singleflight"

	"github.com/auroramesh/auroramesh/fn"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	maxOutput   = 8 << 20 // bytes that an analyzer may print
	maxParallel = 4       // processes per event
	// maxVerdictBytes limits the verdicts of a result, so that it has room for the report.
	maxVerdictBytes = 100 << 10
)

// Program starts an analyzer, and returns at most limit bytes of its output, also after an error.
type Program func(ctx context.Context, input []byte, limit int, args ...string) ([]byte, error)

// Analyzer handles events with an analyzer.
type Analyzer struct {
	definition Definition
	program    Program
	cache      cache
	running    singleflight.Group
}

// New returns an Analyzer that keeps each answer for cacheFor.
func New(d Definition, p Program, cacheFor time.Duration) *Analyzer {
	return &Analyzer{definition: d, program: p, cache: cache{lifetime: cacheFor, entries: map[string]finding{}}}
}

// finding is the answer of the analyzer for one IOC.
type finding struct {
	verdicts []federation.Verdict
	report   string
	// failure is the error that the analyzer has reported.
	failure string
}

// Handle returns the result for the selected IOC of an event, or else for the IOCs of its alert. If the analyzer
// reports an error for only some IOCs, each of these gets a verdict with the error.
func (a *Analyzer) Handle(ctx context.Context, event []byte) ([]byte, error) {
	var e federation.FunctionEvent
	if err := json.Unmarshal(event, &e); err != nil {
		return nil, &fn.Error{Code: http.StatusBadRequest, Message: "the request is not an event: " + err.Error()}
	}
	var iocs []federation.IOC
	if e.IOC != nil {
		iocs = []federation.IOC{*e.IOC}
	} else if e.Alert != nil {
		iocs = e.Alert.IOCs
	}
	iocs = slices.DeleteFunc(iocs, func(i federation.IOC) bool { return a.definition.dataType(i.Type) == "" })
	switch {
	case len(iocs) == 0 && e.Type != federation.EventDemand:
		return nil, nil
	case len(iocs) == 0:
		return reportOnly("Not analysed: %s accepts only %s.", a.definition.Name, strings.Join(a.definition.DataTypes, ", "))
	case !a.definition.accepts(e.TLP):
		return reportOnly("Not analysed: max_tlp or max_pap of %s does not allow %s.", a.definition.Name, e.TLP.Mark())
	}
	findings := make([]finding, len(iocs))
	var group errgroup.Group
	group.SetLimit(maxParallel)
	for i, ioc := range iocs {
		group.Go(func() (err error) {
			if findings[i], err = a.find(ctx, ioc, level(e.TLP)); err != nil {
				return fmt.Errorf("analysing %s: %w", ioc.Value, err)
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(findings, func(f finding) bool { return f.failure == "" }) {
		return nil, fmt.Errorf("analysing %s: %s", iocs[0].Value, findings[0].failure)
	}
	return json.Marshal(combine(iocs, findings))
}

func reportOnly(format string, args ...any) ([]byte, error) {
	return json.Marshal(fn.Result{Report: fmt.Sprintf(format, args...)})
}

// combine returns one result within the limits of the site. If there are too many verdicts, it keeps the worst.
func combine(iocs []federation.IOC, findings []finding) federation.FunctionResult {
	var r federation.FunctionResult
	var reports []string
	for i, f := range findings {
		r.Verdicts = append(r.Verdicts, f.verdicts...)
		if f.report != "" {
			reports = append(reports, iocs[i].Value+"\n"+shorten(f.report, federation.MaxResultReport/len(iocs)))
		}
	}
	r.Report = federation.RawLog(shorten(strings.Join(reports, "\n\n"), federation.MaxResultReport))
	levels := federation.VerdictLevels()
	slices.SortStableFunc(r.Verdicts, func(a, b federation.Verdict) int {
		return slices.Index(levels, b.Level) - slices.Index(levels, a.Level)
	})
	size := 0
	for i, v := range r.Verdicts {
		if size += 50 + len(v.Value) + len(v.Text); size > maxVerdictBytes || i == federation.MaxVerdicts {
			r.Verdicts = r.Verdicts[:i]
			break
		}
	}
	return r
}

// find returns the cached finding for an IOC, or starts the analyzer. Concurrent calls for one IOC share a process.
func (a *Analyzer) find(ctx context.Context, ioc federation.IOC, tlp int) (finding, error) {
	dataType := a.definition.dataType(ioc.Type)
	key := fmt.Sprint(dataType, " ", tlp, " ", ioc.Value)
	shared, err, _ := a.running.Do(key, func() (any, error) {
		if f, ok := a.cache.get(key, time.Now()); ok {
			return f, nil
		}
		input, err := json.Marshal(map[string]any{
			"dataType": dataType, "data": ioc.Value, "tlp": tlp, "pap": tlp, "config": a.definition.Config,
		})
		if err != nil {
			return nil, err
		}
		out, err := a.program(ctx, input, maxOutput)
		f, err := a.parse(ioc.Value, out, err)
		if err == nil && f.failure == "" {
			a.cache.put(key, f, time.Now())
		}
		return f, err
	})
	f, _ := shared.(finding)
	return f, err
}

// parse reads the output of the analyzer. exit is the error with which it has ended.
func (a *Analyzer) parse(value string, out []byte, exit error) (f finding, err error) {
	var answer struct {
		Success *bool `json:"success"`
		Error   any   `json:"errorMessage"`
		Summary struct {
			Taxonomies []struct{ Level, Namespace, Predicate, Value any } `json:"taxonomies"`
		} `json:"summary"`
		Full json.RawMessage `json:"full"`
	}
	err = json.Unmarshal(out, &answer)
	if mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && mismatch.Field == "summary" {
		err = nil // an analyzer without taxonomies may have any summary
	}
	add := func(level federation.VerdictLevel, text string) {
		if !slices.Contains(federation.VerdictLevels(), level) {
			level = federation.VerdictInfo
		}
		f.verdicts = append(f.verdicts,
			federation.Verdict{Value: value, Level: level, Text: shorten(text, federation.MaxFieldValue)})
	}
	switch {
	case err == nil && answer.Success != nil && !*answer.Success:
		f.failure = a.definition.Name + " has failed: " + cmp.Or(text(answer.Error), "no reason given")
		add(federation.VerdictInfo, f.failure)
		return f, nil
	case exit != nil:
		return f, exit
	case err != nil || answer.Success == nil:
		// The error does not quote the output, because it may repeat the settings with their keys.
		return f, &fn.Error{Code: http.StatusUnprocessableEntity, Message: fmt.Sprintf(
			"invalid output of %d bytes: an analyzer prints one JSON object with success, summary and full", len(out))}
	}
	for _, t := range answer.Summary.Taxonomies {
		add(federation.VerdictLevel(text(t.Level)), text(t.Namespace)+":"+text(t.Predicate)+"="+text(t.Value))
	}
	if len(answer.Full) > 0 {
		var report bytes.Buffer
		if err := json.Indent(&report, answer.Full, "", "  "); err != nil {
			return f, err
		}
		f.report = shorten(report.String(), federation.MaxResultReport)
	}
	return f, nil
}

// text returns a decoded JSON value as text.
func text(v any) string {
	switch v := v.(type) {
	case nil:
		return ""
	case float64:
		return strconv.FormatFloat(v, 'f', -1, 64)
	}
	return fmt.Sprint(v)
}

// shorten returns text of at most n bytes that a site accepts.
func shorten(s string, n int) string {
	const more = "…"
	if len(s) > n {
		s = s[:n-len(more)] + more
	}
	return strings.ToValidUTF8(strings.ReplaceAll(s, "\x00", ""), "")
}
