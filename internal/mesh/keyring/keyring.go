// Package keyring verifies messages with the public keys of the sites. The database keeps one key per site: the first
// key that the site used, or the key that an administrator pinned. Messages with another key are rejected and recorded,
// so that a changed key is visible and needs a decision.
package keyring

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/identity"
)

const (
	// cacheTime is the time for which a key from the database is cached. After that, every replica knows that a key was
	// unpinned. A key that does not match is always read again.
	cacheTime = time.Second
	// rejectionInterval is the shortest time between two records of the same rejection for one site, so that an
	// attacker cannot keep the database busy.
	rejectionInterval = 5 * time.Second
	// databaseTimeout limits the database requests of one verification.
	databaseTimeout = 5 * time.Second
)

// Keyring verifies messages with the pinned keys of a site's peers. It is safe for concurrent use.
type Keyring struct {
	own   federation.SiteID
	store store.MeshTables
	log   *slog.Logger
	now   func() time.Time
	// verifier caches shared signatures. The owner of a key is checked for every message.
	verifier identity.Verifier

	mu       sync.Mutex
	pinned   map[federation.SiteID]pin
	recorded map[federation.SiteID]note
}

type pin struct {
	key  string
	read time.Time
}

type note struct {
	reason identity.Reason
	key    string
	at     time.Time
}

// New returns the keyring of a site.
func New(own federation.SiteID, st *store.Store, log *slog.Logger, now func() time.Time) *Keyring {
	return &Keyring{own: own, store: st.MeshTables, log: log, now: now, pinned: map[federation.SiteID]pin{},
		recorded: map[federation.SiteID]note{}}
}

// Own pins the site's own key. It logs an error if the site has used another key before, because its peers have pinned
// the old key and reject the new one.
func (k *Keyring) Own(ctx context.Context, key string) error {
	pinned, err := k.store.PinFirstSeen(ctx, map[federation.SiteID]string{k.own: key}, k.now())
	if was := pinned[k.own]; err == nil && was != key {
		k.log.Error("site key changed, peers will reject messages; restore the old identity or pin the new key at every site",
			"key", key, "pinned", was)
	}
	return err
}

// IsRevoked reports whether the authority has revoked a site.
func (k *Keyring) IsRevoked(ctx context.Context, site federation.SiteID) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, databaseTimeout)
	defer cancel()
	revoked, err := k.store.RevokedSites(ctx)
	return slices.Contains(revoked, site), err
}

// Verify returns nil if a statement is signed with the pinned key of its site. If the site has no pinned key and
// introduces is true, Verify pins the key of the signature. If introduces is false, it returns an Unavailable error
// instead. A message that is not authentic returns an [identity.Rejection].
func (k *Keyring) Verify(
	ctx context.Context, key string, proof identity.Proof, s identity.Statement, introduces bool,
) error {
	c := identity.Claim{Key: key, Proof: proof, Statement: s}
	if site := federation.SiteID(s.Site); k.cached(site) == key { // the usual case needs no database request
		return k.checkSignature(ctx, site, c)
	}
	return k.VerifyAll(ctx, []identity.Claim{c}, introduces)[0]
}

// VerifyAll is [Keyring.Verify] for several statements and returns one error for each. It reads all keys with one query
// and pins new ones in one transaction.
func (k *Keyring) VerifyAll(ctx context.Context, all []identity.Claim, introduces bool) []error {
	errs := make([]error, len(all))
	heard := map[federation.SiteID]string{} // sites to look up, with the key they used
	for i, c := range all {
		site := federation.SiteID(c.Statement.Site)
		if errs[i] = k.checkSignature(ctx, site, c); errs[i] == nil && k.cached(site) != c.Key && heard[site] == "" {
			heard[site] = c.Key
		}
	}
	pinned, err := k.lookUp(ctx, heard, introduces)
	for i, c := range all {
		site := federation.SiteID(c.Statement.Site)
		if errs[i] != nil || heard[site] == "" {
			continue
		}
		switch key := pinned[site]; {
		case err != nil:
			errs[i] = err
		case key == "":
			errs[i] = fault.New(fault.Unavailable,
				"the key of %s is not known yet: this site learns it from the first heartbeat of that site", site)
		case key != c.Key:
			errs[i] = k.reject(ctx, site, identity.WrongKey, c.Key)
		}
	}
	return errs
}

// checkSignature returns nil if the claim is signed with its key, regardless of the key's owner.
func (k *Keyring) checkSignature(ctx context.Context, site federation.SiteID, c identity.Claim) error {
	if !site.Valid() {
		var wrong fault.Fields
		wrong.Add("site", string(site), federation.SiteIDForm)
		return wrong.Err("the sender of the message is not valid")
	}
	if c.Key == "" || len(c.Proof.Signature) == 0 {
		return k.reject(ctx, site, identity.Unsigned, "")
	}
	if k.verifier.Verify(c.Key, c.Statement, c.Proof) != nil {
		return k.reject(ctx, site, identity.BadSignature, "")
	}
	return nil
}

// lookUp returns the pinned keys of sites. If introduces is true, it pins the key that a new site used.
func (k *Keyring) lookUp(
	ctx context.Context, heard map[federation.SiteID]string, introduces bool,
) (map[federation.SiteID]string, error) {
	if len(heard) == 0 {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, databaseTimeout)
	defer cancel()
	pinned, err := k.store.TrustedKeysOf(ctx, slices.Collect(maps.Keys(heard)))
	if err != nil {
		return nil, err
	}
	unknown := maps.Clone(heard)
	maps.DeleteFunc(unknown, func(site federation.SiteID, _ string) bool { return pinned[site] != "" })
	if introduces && len(unknown) > 0 {
		first, err := k.store.PinFirstSeen(ctx, unknown, k.now())
		if err != nil {
			return nil, err
		}
		for site, key := range first {
			k.log.Info("pinned the first key of a site", "peer", site, "key", key)
		}
		maps.Copy(pinned, first)
	}
	k.remember(pinned)
	return pinned, nil
}

// cached returns the cached key of a site, or an empty text.
func (k *Keyring) cached(site federation.SiteID) string {
	k.mu.Lock()
	defer k.mu.Unlock()
	if p := k.pinned[site]; time.Since(p.read) < cacheTime {
		return p.key
	}
	return ""
}

func (k *Keyring) remember(pinned map[federation.SiteID]string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for site, key := range pinned {
		k.pinned[site] = pin{key, time.Now()}
	}
}

// reject returns the error for a rejected message and records it. It does not record unknown sites, because an attacker
// can invent any number of them.
func (k *Keyring) reject(ctx context.Context, site federation.SiteID, reason identity.Reason, key string) error {
	rejection := &identity.Rejection{Reason: reason, Site: string(site), Key: key}
	if !k.shouldRecord(site, reason, key) {
		return rejection
	}
	ctx, cancel := context.WithTimeout(ctx, databaseTimeout)
	defer cancel()
	if _, err := k.store.TrustedKey(ctx, site); fault.Is(err, fault.NotFound) {
		return rejection
	}
	err := k.store.RecordKeyRejection(ctx, k.own, site,
		federation.KeyRefusal{Reason: string(reason), Key: key, At: k.now()})
	if err != nil {
		return errors.Join(rejection, err)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.recorded[site] = note{reason, key, time.Now()}
	return rejection
}

// shouldRecord reports whether to write a rejection to the database.
func (k *Keyring) shouldRecord(site federation.SiteID, reason identity.Reason, key string) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	last := k.recorded[site]
	return last.reason != reason || last.key != key || time.Since(last.at) >= rejectionInterval
}
