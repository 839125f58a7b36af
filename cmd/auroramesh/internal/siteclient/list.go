package siteclient

import (
	"context"

	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
)

// AllFlag belongs to commands that list one page of many.
type AllFlag struct {
	All bool `help:"List everything, not only one page."`
}

// ReadList reads one page or, with --all, the whole list from its start.
func ReadList[T any](ctx context.Context, f AllFlag, p ask.Page,
	read func(context.Context, ask.Page) (ask.List[T], error)) (
	ask.List[T], error) {
	if f.All {
		return apiclient.All(ctx, read)
	}
	return read(ctx, p)
}
