package apiclient

import (
	"bytes"
	"context"
	"net/http"

	"github.com/auroramesh/auroramesh/shared/ask"
)

// ImportIndicators replaces the indicators of a list with its current values, and returns when the import is complete.
// n.Items may contain up to 150,000 values: the client uploads a long list as a file. The error is Conflict if the
// import needs n.Confirm.
func (c *Client) ImportIndicators(ctx context.Context, n ask.IndicatorImport) (ask.IndicatorsImported, error) {
	return ask.ImportTransport{
		Upload: func(ctx context.Context, data []byte) (ask.File, error) {
			return c.UploadFile(ctx, bytes.NewReader(data), int64(len(data)))
		},
		Import: func(ctx context.Context, n ask.IndicatorImport) (part ask.IndicatorsImported, err error) {
			_, err = c.call(ctx, "importing indicators", http.MethodPost, indicatorsPath+"/import", nil, n, &part)
			return part, err
		},
	}.Send(ctx, n)
}
