package indicatorimport

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/auroramesh/auroramesh/internal/indicator/blocklist"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/feed"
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

// Transport sends the parts of an import to a site.
type Transport struct {
	Upload func(ctx context.Context, file []byte) (ask.File, error)
	Import func(context.Context, ask.IndicatorImport) (ask.IndicatorsImported, error)
}

// Send imports a list of any length, and returns when the import is complete. It uploads a long list as a file.
func (t Transport) Send(ctx context.Context, n ask.IndicatorImport) (total ask.IndicatorsImported, err error) {
	if len(n.Items) > 0 && n.SHA256 == "" && !fitsInRequest(n) {
		data, err := Encode(n.Items)
		if err != nil {
			return total, fmt.Errorf("importing indicators: %w", err)
		}
		file, err := t.Upload(ctx, data)
		if err != nil {
			return total, err
		}
		n.Items, n.SHA256 = nil, file.SHA256
	}
	for {
		part, err := t.Import(ctx, n)
		if err != nil {
			return total, err
		}
		if total, n.Skip = sum(total, part), part.Next; !total.More {
			return total, nil
		}
	}
}

// maxNamed is the number of values in each list of an [ask.ImportPreview].
const maxNamed = 100

// sum returns the result of a request together with the changes of earlier requests.
func sum(earlier, part ask.IndicatorsImported) ask.IndicatorsImported {
	part.Added += earlier.Added
	part.Withdrawn += earlier.Withdrawn
	part.Excluded += earlier.Excluded
	part.Restricted += earlier.Restricted
	if p := part.Preview; p != nil {
		before := cmp.Or(earlier.Preview, &ask.ImportPreview{})
		first := func(a, b []string) []string { return slices.Concat(a, b)[:min(len(a)+len(b), maxNamed)] }
		part.Preview = &ask.ImportPreview{
			Added: first(before.Added, p.Added), Withdrawn: first(before.Withdrawn, p.Withdrawn), NeedsConfirm: p.NeedsConfirm,
		}
	}
	return part
}

// maxInline is the size in bytes up to which the values of a list are part of the request instead of a file.
const maxInline = 256 << 10

func fitsInRequest(n ask.IndicatorImport) bool {
	if len(n.Items) > ask.MaxIndicators {
		return false
	}
	body, err := federation.Marshal(n)
	return err == nil && len(body) <= maxInline
}

// Notes returns lines that say which values the site has left out, and why. The parameter private is the flag or
// setting that confirms private addresses.
func Notes(r ask.IndicatorsImported, private string) []string {
	return blocklist.Notes(r.LeftOut, private)
}
