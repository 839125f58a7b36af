package indicatorimport

import (
	"github.com/auroramesh/auroramesh/internal/indicator/blocklist"
	"github.com/auroramesh/auroramesh/internal/indicator/feed"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// Preview is the endpoint for a dry run.
var Preview = ask.Endpoint[ask.IndicatorImport, ask.IndicatorsImported]{
	Function: ask.Indicators, Name: "preview", Doc: "return what the import of a list would change",
}

// Request returns the request that imports the values of a source, without the name of the list. It returns an error
// if the source cannot be the whole list. The parameter name stands for the source in errors.
func Request(list feed.List, name string) (ask.IndicatorImport, error) {
	if len(list.Items) == 0 && list.Ended == 0 {
		return ask.IndicatorImport{}, fault.New(fault.Invalid,
			"%s has no value that can be an indicator; nothing was changed", name)
	}
	if len(list.Damaged) > ask.MaxIndicators {
		return ask.IndicatorImport{}, fault.New(fault.Invalid,
			"%s has %d values in rejected rows: the limit is %d; nothing was changed", name, len(list.Damaged),
			ask.MaxIndicators)
	}
	return ask.IndicatorImport{Items: inputs(list.Items), Empty: len(list.Items) == 0, Keep: inputs(list.Damaged)}, nil
}

// inputs converts the values of a source to the items of a request.
func inputs(items []feed.Item) []ask.IndicatorInput {
	all := make([]ask.IndicatorInput, len(items))
	for i, item := range items {
		all[i] = ask.IndicatorInput{Type: item.Type, Value: item.Value, Reason: item.Reason, TLP: item.TLP}
		all[i].InLargeRange = item.InLargeRange
		if !item.Until.IsZero() {
			all[i].Until = &items[i].Until
		}
	}
	return all
}

// Notes returns lines that say which values the site has left out, and why. The parameter private is the flag or
// setting that confirms private addresses.
func Notes(r ask.IndicatorsImported, private string) []string {
	return blocklist.Notes(r.LeftOut, private)
}
