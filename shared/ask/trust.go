package ask

import (
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/identity"
)

// Endpoints of the function "trust".
var (
	TrustedKeys = Endpoint[None, TrustOverview]{
		Function: "trust", Name: "list", Doc: "list the pinned keys and the last rejected message of each site",
	}
	PinKey = Endpoint[KeyOf, federation.TrustedKey]{
		Function: "trust", Name: "pin", Doc: "pin a key for a site, replacing the present one",
	}
	UnpinKey = Endpoint[TrustOf, federation.TrustedKey]{
		Function: "trust", Name: "unpin", Doc: "remove the pinned key of a site, so that the next key it uses is pinned",
	}
)

// TrustOverview lists all keys that a site has pinned.
type TrustOverview struct {
	SiteID federation.SiteID       `json:"site_id"`
	Keys   []federation.TrustedKey `json:"keys"`
}

// TrustOf identifies the site whose key is requested.
type TrustOf struct {
	Site federation.SiteID `json:"site_id"`
}

// Validate returns an error for an invalid site ID.
func (t TrustOf) Validate() error {
	var wrong fault.Fields
	t.check(&wrong)
	return wrong.Err("the site is not valid")
}

func (t TrustOf) check(wrong *fault.Fields) {
	if !t.Site.Valid() {
		wrong.Add("site", string(t.Site), federation.SiteIDForm)
	}
}

// KeySetting contains the public key to pin.
type KeySetting struct {
	Key string `json:"key"`
}

// Validate returns an error if the key is not a public key.
func (k KeySetting) Validate() error {
	var wrong fault.Fields
	k.check(&wrong)
	return wrong.Err("the key is not valid")
}

func (k KeySetting) check(wrong *fault.Fields) {
	switch {
	case len(k.Key) > 1 && k.Key[0] == 'S': // a secret sent by mistake must not appear in responses or logs
		wrong.Add("key", "", identity.KeyForm+"; this is a seed, which must stay secret")
	case !identity.ValidKey(k.Key):
		wrong.Add("key", k.Key, identity.KeyForm+"; it has a checksum, so copy it again if it has this form")
	}
}

// KeyOf contains a site and the key to pin for it.
type KeyOf struct {
	TrustOf
	KeySetting
}

// Validate returns an error for an invalid site ID or key.
func (k KeyOf) Validate() error {
	var wrong fault.Fields
	k.TrustOf.check(&wrong)
	k.KeySetting.check(&wrong)
	return wrong.Err("the key is not valid")
}
