// Package enrol writes the directories from which sites run, like the command `auroramesh authority`. The directory of
// the authority is at the primary site. It contains one directory per site with the NATS configuration, certificates,
// keys and settings, ready to be copied to the site.
//
// A hub is a NATS server that accepts other sites as leafnodes: the server of the primary or, if there are any, the
// relays. Each hub reads the enrolled sites from its file sites.conf. [Apply] updates a running hub.
package enrol

import (
	"context"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/shared/authority"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Validity of certificates, in days.
const (
	DefaultDays = enrol.DefaultDays
	MaxDays     = enrol.MaxDays
	// WarnDays is the remaining validity below which the status is "expiring".
	WarnDays = enrol.WarnDays
)

type (
	// Layout describes where a site or relay runs.
	Layout = enrol.Layout
	// Status is the state of a site's certificate.
	Status = enrol.Status
	// Applied is the result of [Apply].
	Applied = enrol.Applied
)

// Init creates an authority and, in it, the directory of the primary site. It returns the path of this directory.
func Init(dir string, primary federation.SiteID, l Layout, now time.Time) (site string, err error) {
	return enrol.Init(dir, primary, l, now)
}

// Enrol writes the directory of a site. Call [Apply] afterwards, so that the hubs accept the site.
func Enrol(a *authority.Authority, site federation.SiteID, l Layout, now time.Time) (dir string, err error) {
	return enrol.Enrol(a, site, l, now)
}

// Relay writes the directory of a relay. With relays, the primary must be enrolled like every other site.
func Relay(a *authority.Authority, name string, l Layout, now time.Time) (dir string, err error) {
	return enrol.Relay(a, name, l, now)
}

// Rename issues a new certificate for the server of the primary with other host names. It returns the paths of the
// written files and the previous host names.
func Rename(a *authority.Authority, site federation.SiteID, hosts []string, days int, now time.Time) (files []string,
	previous []string, err error) {
	return enrol.Rename(a, site, hosts, days, now)
}

// Rotate issues a new certificate for a site, a relay or the server of the primary, and returns the paths of the
// written files. The old certificate of a site stays valid for the grace period.
func Rotate(a *authority.Authority, site federation.SiteID, days int, grace time.Duration,
	now time.Time) (files []string, err error) {
	return enrol.Rotate(a, site, days, grace, now)
}

// Revoke revokes all certificates of a site. Call [Apply] afterwards to disconnect it.
func Revoke(a *authority.Authority, site federation.SiteID, now time.Time) error {
	return enrol.Revoke(a, site, now)
}

// Statuses returns the status of each certificate. The primary or the relays come first, then the sites ordered by ID.
func Statuses(a *authority.Authority, now time.Time) []Status { return enrol.Statuses(a, now) }

// Hubs returns the names of the hubs: the relays or, without relays, the primary.
func Hubs(a *authority.Authority) []string { return enrol.Hubs(a) }

// Apply writes the sites.conf of a hub, makes its server reload it, and disconnects the leafnodes whose certificates
// are no longer valid. If url is empty, Apply uses the address in the site.env of the hub.
func Apply(ctx context.Context, a *authority.Authority, hub, url string, now time.Time) (done Applied, err error) {
	return enrol.Apply(ctx, a, hub, url, now)
}

// UpdateCopy updates sites.conf and the certificate of a hub whose server runs from a copy of its directory on this
// machine. If at is empty, it uses the path in site.conf. It returns the paths of the changed files.
func UpdateCopy(a *authority.Authority, hub, at string, now time.Time) (written []string, err error) {
	return enrol.UpdateCopy(a, hub, at, now)
}
