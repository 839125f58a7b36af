// Package stix converts indicators to STIX 2.1 and back. STIX is the format in which security products exchange
// indicators.
package stix

import (
	"strings"
	"time"
	"uuid"

	"github.com/auroramesh/auroramesh/internal/kit/uuids"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// namespace is the namespace of the IDs that [ID] returns.
var namespace = uuid.MustParse("5f0d3a0e-6c2b-4c8e-9d0b-7b8f3f0b2f6a")

// ID returns the ID of an indicator as a STIX object. It is the same at every site. A value that is added again after
// its withdrawal gets a new ID, because a revoked STIX object stays revoked.
func ID(i federation.Indicator) string {
	name := strings.Join([]string{string(i.Site), i.Type, i.Value, i.Created.UTC().Format(time.RFC3339Nano)}, "\n")
	return "indicator--" + uuids.OfName(namespace, []byte(name)).String()
}
