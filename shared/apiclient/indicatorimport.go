package apiclient

import (
	"bytes"
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/internal/indicator/indicatorimport"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// ImportIndicators replaces the indicators of a list with its current values, and returns when the import is complete.
// n.Items may contain up to 150,000 values: the client uploads a long list as a file. The error is Conflict if the
// import needs n.Confirm.
//
// A site of version 0.2.0 has no route for imports. The client then compares the list itself, which needs n.Items and
// also the scope alerts:read.
func (c *Client) ImportIndicators(ctx context.Context, n ask.IndicatorImport) (ask.IndicatorsImported, error) {
	result, err := c.importAtSite(ctx, n)
	if n.DryRun && (fault.Is(err, fault.NotFound) || rejectsField(err, "dry_run")) {
		return result, fault.New(fault.Unsupported, "the site has an older version, which has no dry run: upgrade it")
	}
	if n.Private && rejectsField(err, "private") { // version 0.3.0 always imports these networks
		n.Private = false
		return c.importAtSite(ctx, n)
	}
	if !fault.Is(err, fault.NotFound) {
		return result, err
	}
	if len(n.Items) == 0 && !n.Empty {
		return result, fault.New(fault.Unsupported,
			"the site has an older version, which cannot import an uploaded file: upgrade it, or pass the items")
	}
	n.Items = slices.Clone(n.Items) // Compare overwrites them
	plan, err := indicatorimport.Compare(ctx, c, n, time.Now())
	if err != nil {
		return result, err
	}
	return plan.Apply(ctx, c, func() bool { return false })
}

// rejectsField reports whether a site has rejected a field of the request.
func rejectsField(err error, name string) bool {
	return err != nil && slices.ContainsFunc(fault.Of(err).Fields, func(f fault.Field) bool { return f.Name == name })
}

// importAtSite sends the requests of an import. The error is NotFound if the site lacks a route.
func (c *Client) importAtSite(ctx context.Context, n ask.IndicatorImport) (ask.IndicatorsImported, error) {
	return indicatorimport.Transport{
		Upload: func(ctx context.Context, data []byte) (ask.File, error) {
			return c.UploadFile(ctx, bytes.NewReader(data), int64(len(data)))
		},
		Import: func(ctx context.Context, n ask.IndicatorImport) (part ask.IndicatorsImported, err error) {
			_, err = c.call(ctx, "importing indicators", http.MethodPost, indicatorsPath+"/import", nil, n, &part)
			return part, err
		},
	}.Send(ctx, n)
}
