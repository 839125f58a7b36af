package console

import (
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/internal/kit/badfield"
	"github.com/auroramesh/auroramesh/internal/kit/period"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// indicatorForm is the form that adds indicators.
type indicatorForm struct {
	Values string // one per line
	Reason string
	Until  string // a day, which is included; empty: the default of each type
	Today  string // the first day that is allowed
	Local  bool   // whether only this site is to watch
	// Confirmed contains the values that the person adds although other sites do not know them yet.
	Confirmed string

	Errors   map[string]string
	Wrong    []wrongLine
	Conflict string // why the person must confirm the values
	Failed   string
}

// wrongLine is a line that cannot be an indicator.
type wrongLine struct {
	Line           int
	Value, Allowed string
}

// readIndicatorForm returns the form that the browser sent.
func readIndicatorForm(values url.Values) indicatorForm {
	return indicatorForm{Values: values.Get("values"), Reason: values.Get("reason"), Until: values.Get("until"),
		Local:     values.Has("local"),
		Confirmed: values.Get("confirmed"), Errors: map[string]string{}}
}

// valueLines returns the values in a text with one per line, and the numbers of their lines.
func valueLines(text string) (values []string, lines []int) {
	line := 0
	for value := range strings.SplitSeq(text, "\n") {
		line++
		if value = strings.TrimSpace(value); value != "" {
			values, lines = append(values, value), append(lines, line)
		}
	}
	return values, lines
}

// indicators returns the request that the form describes. The indicators end at the end of the chosen day.
func (f indicatorForm) indicators() (ask.NewIndicators, error) {
	values, _ := valueLines(f.Values)
	confirmed, _ := valueLines(f.Confirmed)
	n := ask.NewIndicators{Reason: f.Reason, Confirm: slices.Equal(values, confirmed)}
	for _, v := range values {
		n.Items = append(n.Items, ask.IndicatorInput{Value: v})
	}
	if f.Local {
		n.TLP = federation.TLPAmberStrict
	}
	if f.Until != "" {
		end, ok := period.EndOfDay(f.Until)
		if !ok {
			return n, badfield.Error("the indicators are not valid", "until", f.Until, "a date such as 2027-01-31")
		}
		n.Until = &end
	}
	return n, nil
}

// explain puts each problem next to its field.
func (f *indicatorForm) explain(problem *fault.Error) {
	if problem.Code == fault.Conflict {
		f.Conflict = capitalise(problem.Message) + "."
	}
	_, lines := valueLines(f.Values)
	for _, field := range problem.Fields {
		var item int
		switch _, err := fmt.Sscanf(field.Name, "items[%d].value", &item); {
		case err == nil && item >= 0 && item < len(lines):
			f.Wrong = append(f.Wrong, wrongLine{lines[item], field.Value, field.Allowed})
		case field.Name == "items":
			f.Errors["values"] = fmt.Sprintf("Enter 1 to %d values. There are %s.", ask.MaxIndicators, count(len(lines)))
		default:
			f.Errors[field.Name] = capitalise(strings.TrimPrefix(field.Allowed, "is ")) + "."
		}
	}
}
