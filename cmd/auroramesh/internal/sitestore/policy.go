package sitestore

import (
	"context"
	"fmt"

	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// MissingPolicy returns a warning if a site has no policy publisher although a peer applies a policy, and otherwise "".
func MissingPolicy(ctx context.Context, st *store.Store, s settings.Settings) (string, error) {
	if s.PolicyPublisher != "" {
		return "", nil
	}
	sites, err := st.Sites(ctx, federation.SiteID(s.SiteID))
	for _, peer := range sites {
		if p := peer.Policy; p != nil && !peer.Revoked && p.Number > 0 && p.Publisher.Valid() {
			return fmt.Sprintf("This site applies no policy, but %s applies that of %s. So this site may share what that "+
				"policy forbids. To apply it, set FEDERATION_POLICY_PUBLISHER=%[2]s, and restart the site.",
				peer.ID, p.Publisher), nil
		}
	}
	return "", err
}
