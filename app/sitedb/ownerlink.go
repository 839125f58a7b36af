package sitedb

import (
	"context"
	"time"

	"github.com/auroramesh/auroramesh/internal/admin/activity"
	"github.com/auroramesh/auroramesh/internal/admin/people"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/access"
)

// OwnerLink returns the path of a link that signs in once, as an administrator with the given name.
func OwnerLink(ctx context.Context, st *store.Store, name string, now time.Time) (path string, err error) {
	owner := access.Owner(name)
	owner.ID += ":" + owner.Name // the site keeps one name per ID
	entry, err := AuditEntry("console", owner.Name, activity.CreateOwnerLink, now)
	if err != nil {
		return "", err
	}
	ctx = access.WithChangeRecord(ctx, access.NewChangeRecord(entry))
	token := access.NewSession()
	err = st.OpenIssuerSession(ctx, people.OwnerLinkHash(token), owner, now, now.Add(people.LinkLifetime))
	return people.OwnerLinkPath + "?token=" + token, err
}
