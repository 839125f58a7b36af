package indicatordb

import (
	"strings"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// A revocation is a row that only TAXII shows. It ends an indicator at the products that have read it, if they must not
// get its value again. It has the STIX ID of the indicator, and expires like a withdrawn one.
const (
	revocationPrefix = "revoked/" // of its ID
	revokedValue     = "revoked.invalid"
)

// revocation returns the revocation of an indicator that is erased, or gets a label that forbids sharing.
func (r indicatorRow) revocation(head *logdb.Head, at time.Time) indicatorRow {
	revoked := indicatorRow{
		ID: revocationPrefix + r.STIXID, STIXID: r.STIXID, Site: r.Site, Type: string(federation.Domain),
		Value: revokedValue, TLP: r.TLP, Until: sqldb.Stamp(at), CreatedAt: r.CreatedAt, UpdatedAt: r.UpdatedAt,
	}
	revoked.end(head, endedHere, at)
	return revoked
}

func isNoRevocation() sqldb.Condition { return bun.SafeQuery("id NOT LIKE ?", revocationPrefix+"%") }

func (r indicatorRow) isRevocation() bool { return strings.HasPrefix(r.ID, revocationPrefix) }
