package enrol

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/kit/natsprivate"
	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// Applied is the result of [Apply].
type Applied struct {
	Server  string   // the name of the server
	Updated []string // the servers that are up to date: one per machine of the hub
	Cut     []string // disconnected users, whose certificates are no longer valid
}

// Hubs returns the names of the hubs: the relays or, without relays, the primary.
func Hubs(a *authority.Authority) []string {
	if relays := a.Relays(); len(relays) > 0 {
		return slices.Sorted(maps.Keys(relays))
	}
	return []string{string(a.Primary())}
}

// Apply writes the sites.conf of a hub and makes its server reload it. Then it disconnects the leafnodes whose
// certificates are no longer valid, because a reload keeps existing connections. The other leafnodes stay connected,
// unless a standby changes their permissions.
//
// The parameter url is the address of the server for clients. If it is empty, Apply uses the address in the site.env of
// the hub. The error has the code Unavailable if no server answers, or if the server uses a different sites.conf.
func Apply(ctx context.Context, a *authority.Authority, hub, url string, now time.Time) (done Applied, err error) {
	if err := writeAccess(a, now); err != nil {
		return done, err
	}
	acc, err := accessRules(a, hub, now)
	if err != nil {
		return done, err
	}
	dir := siteDir(a, federation.SiteID(hub))
	nc, err := connectSystem(dir, hub, url)
	if err != nil {
		return done, err
	}
	defer nc.Close()
	done.Server = nc.name
	ctx, cancel := context.WithTimeout(ctx, 15*time.Second)
	defer cancel()
	granted, err := readGrant(a)
	if err != nil {
		return done, err
	}
	x, err := Dir(dir).exchange(ctx, nc, acc.Own)
	if done.Cut = x.cut; len(x.servers) == 0 { // a revocation must reach this server in any case
		x.servers = []system{nc}
	}
	for _, srv := range x.servers {
		cut, failed := applyAt(ctx, srv, acc, granted, dir)
		if done.Cut, err = append(done.Cut, cut...), errors.Join(err, failed); failed == nil {
			done.Updated = append(done.Updated, srv.name)
		}
	}
	if wanted := grantOf(acc); err == nil && !slices.Equal(granted, wanted) {
		err = wanted.write(a)
	}
	return done, cmp.Or(err, unconfirmed(x.Missing))
}

// applyAt is [Apply] for one server, whose leafnodes have connected with the permissions of granted.
func applyAt(ctx context.Context, nc system, acc nats.Access, granted grant, dir string) (cut []string, err error) {
	if err := request(ctx, nc, "RELOAD", nil, nil); err != nil {
		return nil, fmt.Errorf("reloading the configuration of the server %s: %w", nc.name, err)
	}
	valid, wanted := usersOf(acc), grantOf(acc)
	mayWait := wanted.onlyAdds(granted) // the standby gets the permissions of new sites itself, when it needs them
	closed, err := disconnect(ctx, nc, func(user string) bool {
		return !valid[user] || !mayWait && wanted.affects(granted, authority.SiteOf(user))
	})
	cut = slices.DeleteFunc(closed, func(user string) bool { return valid[user] })
	return cut, errors.Join(err, checkAccess(ctx, nc, acc, dir))
}

// usersOf returns the users of the leafnodes that a hub accepts.
func usersOf(acc nats.Access) map[string]bool {
	valid := map[string]bool{}
	for _, p := range acc.Peers {
		for _, u := range p.Users {
			valid[u] = true
		}
	}
	for _, i := range acc.Invitations {
		valid[i.User] = true
	}
	return valid
}

// disconnect closes the leafnode connections of the selected users, and returns these users in order.
func disconnect(ctx context.Context, nc system, selected func(user string) bool) (closed []string, err error) {
	var connected struct {
		Conns []struct {
			CID  uint64 `json:"cid"`
			Kind string `json:"kind"`
			User string `json:"authorized_user"`
		} `json:"connections"`
	}
	if err := request(ctx, nc, "CONNZ", map[string]any{"auth": true, "limit": 100_000}, &connected); err != nil {
		return nil, fmt.Errorf("listing the connections of the server %s: %w", nc.name, err)
	}
	var failed []error
	for _, c := range connected.Conns {
		if c.Kind != natsprivate.Leafnode || !selected(c.User) {
			continue
		}
		if err := kick(ctx, nc, c.CID); err != nil {
			failed = append(failed, fmt.Errorf("disconnecting the leafnode of %s: %w", c.User, err))
			continue
		}
		closed = append(closed, c.User)
	}
	slices.Sort(closed)
	return closed, errors.Join(failed...)
}

// kick closes a connection of the server. It is no error if the connection has just ended.
func kick(ctx context.Context, nc system, id uint64) error {
	err := request(ctx, nc, "KICK", map[string]uint64{"cid": id}, nil)
	if err != nil && strings.Contains(err.Error(), natsprivate.NoSuchClient) {
		return nil
	}
	return err
}

// ApplyChanges updates each hub whose list of sites is out of date, for example because an invitation or an old
// certificate has expired, or because an earlier update has failed. A relay may be on another machine, to which a
// person must copy the list, so ApplyChanges tries it only once per change.
func ApplyChanges(ctx context.Context, a *authority.Authority, now time.Time) error {
	granted, err := readGrant(a)
	if err != nil {
		return err
	}
	var outdated []string
	for _, hub := range Hubs(a) {
		acc, err := accessRules(a, hub, now)
		if err != nil {
			return err
		}
		dir := siteDir(a, federation.SiteID(hub))
		text, err := os.ReadFile(filepath.Join(dir, nats.AccessFile))
		current := err == nil && string(text) == nats.ReadLocal(string(text)).Apply(acc.Conf())
		if !current || isHub(a, federation.SiteID(hub)) &&
			(!slices.Equal(granted, grantOf(acc)) || !isLoaded(ctx, dir, hub, "", acc)) {
			outdated = append(outdated, hub)
		}
	}
	var failed []error
	for _, hub := range outdated {
		_, notCopied := UpdateCopy(a, hub, "", now)
		_, notApplied := Apply(ctx, a, hub, "", now)
		if IsUnconfirmed(notApplied) { // the list of problems names the machine
			notApplied = nil
		}
		failed = append(failed, notCopied, notApplied)
	}
	return errors.Join(failed...)
}

// isLoaded reports whether each server of a hub answers and uses the given list of sites.
func isLoaded(ctx context.Context, dir, hub, url string, acc nats.Access) bool {
	nc, err := connectSystem(dir, hub, url)
	if err != nil {
		return false
	}
	defer nc.Close()
	x, err := Dir(dir).exchange(ctx, nc, acc.Own)
	return err == nil && len(x.Missing) == 0 &&
		!slices.ContainsFunc(x.servers, func(srv system) bool { return checkAccess(ctx, srv, acc, dir) != nil })
}

// checkAccess returns an error if the server does not use the sites.conf in dir. This happens if the hub runs from a
// copy of its directory.
func checkAccess(ctx context.Context, nc system, acc nats.Access, dir string) error {
	var answer struct {
		Account struct {
			Mappings map[string][]struct {
				Subject string `json:"subject"`
			} `json:"mappings"`
		} `json:"account_detail"`
	}
	if err := request(ctx, nc, "ACCOUNTZ", map[string]any{"account": "AURORA"}, &answer); err != nil {
		return fmt.Errorf("reading the accounts of the server %s: %w", nc.name, err)
	}
	if to := answer.Account.Mappings[subject.Access]; len(to) == 1 && to[0].Subject == acc.Mark() {
		return nil
	}
	layout, err := readLayout(dir)
	if err != nil {
		return err
	}
	file := filepath.Join(dir, nats.AccessFile)
	return fault.New(fault.Unavailable,
		"the NATS server %s does not use %s: copy that file to %s on the server's machine, "+
			"then run `auroramesh authority apply`",
		nc.name, file, filepath.Join(cmp.Or(layout.At, "its directory"), nats.AccessFile))
}
