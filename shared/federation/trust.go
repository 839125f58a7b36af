package federation

import "time"

// PinnedBy says how the key of a site was pinned.
type PinnedBy string

// The ways to pin a key.
const (
	FirstSeen     PinnedBy = "first_seen"    // automatically, as the first key that the site used
	Administrator PinnedBy = "administrator" // by an administrator
)

// TrustedKey is the public key that is pinned for a site. Messages in the site's name that are signed with another key
// are rejected.
type TrustedKey struct {
	Site     SiteID    `json:"site_id"`
	Local    bool      `json:"local"`
	Key      string    `json:"key"`
	PinnedBy PinnedBy  `json:"pinned_by"`
	PinnedAt time.Time `json:"pinned_at"`
	// FormerKeys are the keys that Key has replaced. They prove who wrote older entries of the site log.
	FormerKeys []string `json:"former_keys,omitempty"`
	// UnconfirmedKey is the new key of a rebuilt site, according to the primary.
	UnconfirmedKey string `json:"unconfirmed_key,omitempty"`
	// Refused describes the last message in the site's name that was rejected since the key was pinned, or is nil.
	Refused *KeyRefusal `json:"refused,omitempty"`
}

// KeyRefusal describes a rejected message in the name of a site that was not signed with the site's pinned key.
type KeyRefusal struct {
	Reason string `json:"reason"`
	// Key is the public key with which the message was signed, or empty if the message has no valid signature.
	Key string    `json:"key,omitempty"`
	At  time.Time `json:"at"`
}
