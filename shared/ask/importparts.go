package ask

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// EncodeIndicators returns a compressed file with one item per line.
func EncodeIndicators(items []IndicatorInput) ([]byte, error) {
	var file bytes.Buffer
	compressed := gzip.NewWriter(&file)
	lines := json.NewEncoder(compressed)
	lines.SetEscapeHTML(false)
	for _, item := range items {
		if err := lines.Encode(item); err != nil {
			return nil, fmt.Errorf("encoding %s: %w", item.Value, err)
		}
	}
	err := compressed.Close()
	return file.Bytes(), err
}

// ImportTransport sends the parts of an import to a site.
type ImportTransport struct {
	Upload func(ctx context.Context, file []byte) (File, error)
	Import func(context.Context, IndicatorImport) (IndicatorsImported, error)
}

// Send imports a list of any length, and returns when the import is complete. It uploads a long list as a file.
func (t ImportTransport) Send(ctx context.Context, n IndicatorImport) (total IndicatorsImported, err error) {
	if len(n.Items) > 0 && n.SHA256 == "" && !fitsInRequest(n) {
		data, err := EncodeIndicators(n.Items)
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
		if total, n.Skip = SumImported(total, part), part.Next; !total.More {
			return total, nil
		}
	}
}

// maxNamed is the number of values in each list of an [ImportPreview].
const maxNamed = 100

// SumImported returns the result of a request together with the changes of earlier requests.
func SumImported(earlier, part IndicatorsImported) IndicatorsImported {
	part.Added += earlier.Added
	part.Withdrawn += earlier.Withdrawn
	part.Excluded += earlier.Excluded
	part.Restricted += earlier.Restricted
	if p := part.Preview; p != nil {
		before := cmp.Or(earlier.Preview, &ImportPreview{})
		first := func(a, b []string) []string { return slices.Concat(a, b)[:min(len(a)+len(b), maxNamed)] }
		part.Preview = &ImportPreview{
			Added: first(before.Added, p.Added), Withdrawn: first(before.Withdrawn, p.Withdrawn), NeedsConfirm: p.NeedsConfirm,
		}
	}
	return part
}

// maxInline is the size in bytes up to which the values of a list are part of the request instead of a file.
const maxInline = 256 << 10

func fitsInRequest(n IndicatorImport) bool {
	if len(n.Items) > MaxIndicators {
		return false
	}
	body, err := federation.Marshal(n)
	return err == nil && len(body) <= maxInline
}
