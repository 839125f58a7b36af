package sitelog

import (
	"context"
	"slices"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// forwardedKeys returns the keys with which the entries may be signed that a peer sends for other sites, by author.
//
// Somebody else may have a key that was replaced, and can give an entry any date. So such a key only proves entries
// that are stored already, unless its site has left the mesh and cannot send its entries itself. For the entries of
// this site, the keys in its directory count too.
//
// forwardedKeys removes the signature from an entry with a replaced key. If the entry is stored nevertheless, it is
// not shown as verified.
func (l siteLog) forwardedKeys(ctx context.Context, peer federation.SiteID,
	entries []federation.Entry) (map[federation.SiteID][]string, error) {
	own := l.bus.Site().ID
	var authors []federation.SiteID
	for _, e := range entries {
		if e.Site != peer && !slices.Contains(authors, e.Site) {
			authors = append(authors, e.Site)
		}
	}
	if len(authors) == 0 {
		return nil, nil
	}
	keys, err := l.store.KeysOf(ctx, authors)
	if err != nil {
		return nil, err
	}
	pinned, err := l.store.TrustedKeysOf(ctx, authors)
	if err != nil {
		return nil, err
	}
	present, err := l.store.Peers(ctx, own)
	if err != nil {
		return nil, err
	}
	for _, site := range append(present, own) {
		known := keys[site]
		if key, isPinned := pinned[site]; isPinned {
			keys[site] = []string{key}
		}
		if site == own {
			keys[site] = append(keys[site], l.bus.OwnKeys()...)
		}
		if len(known) < 2 {
			continue
		}
		for i, e := range entries {
			if e.Site == site && slices.Contains(known, e.Key) && !slices.Contains(keys[site], e.Key) {
				entries[i].Signature = ""
			}
		}
	}
	return keys, nil
}

// hasOldKey reports whether an entry of this site is signed with another key than the present one.
func (l siteLog) hasOldKey(e federation.Entry) bool {
	keys := l.bus.OwnKeys()
	return e.Site == l.bus.Site().ID && len(keys) > 0 && e.Key != keys[0]
}
