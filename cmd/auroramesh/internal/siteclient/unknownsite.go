package siteclient

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// WarnOfUnknownSite writes a warning if a filter names a site that this one has never known.
func WarnOfUnknownSite(ctx context.Context, w io.Writer, client *apiclient.Client, site federation.SiteID) {
	if site == "" {
		return
	}
	// The pinned keys include those of retired sites. An API key may lack the scope for them.
	known, err := client.TrustedKeys(ctx)
	if err == nil && !slices.ContainsFunc(known.Keys, func(k federation.TrustedKey) bool { return k.Site == site }) {
		fmt.Fprintf(w, "warning: this site does not know the site %q; `auroramesh peer-key` lists all\n", site)
	}
}
