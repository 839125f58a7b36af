package function

import (
	"bytes"
	"encoding/json"
	"fmt"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// AddMAC adds the [federation.SharedAlert.OriginMAC] to the JSON of an alert that this site shares. It returns any
// other data unchanged. If the function has no signing key, it returns all data unchanged.
func (b *Bus) AddMAC(encoded []byte) []byte {
	var s federation.SharedAlert
	object, isObject := bytes.CutSuffix(encoded, []byte("}"))
	if b.own == nil || !isObject || json.Unmarshal(encoded, &s) != nil || s.OriginSite != b.site.ID {
		return encoded
	}
	object = bytes.Clone(object)
	if bare, ok := s.WithoutLog(); ok {
		object = fmt.Appendf(object, `,"mac_without_log":%q`, b.own.MAC(bare.Authenticated()))
	}
	return fmt.Appendf(object, `,"origin_mac":%q}`, b.own.MAC(s.Authenticated()))
}

// IsOwnAlert reports whether an alert that a peer returned was shared by this site and has not been changed since.
func (b *Bus) IsOwnAlert(s federation.SharedAlert) bool {
	return b.own != nil && s.OriginSite == b.site.ID && b.own.IsMAC(s.Authenticated(), s.OriginMAC)
}

// MAC returns a code for data that only this site can compute. It is empty if the function has no signing key.
func (b *Bus) MAC(data []byte) string {
	if b.own == nil {
		return ""
	}
	return b.own.MAC(data)
}

// OwnKeys returns the public key of this site, followed by the replaced keys that it still has. It returns nil if the
// function has no signing key.
func (b *Bus) OwnKeys() []string {
	if b.own == nil {
		return nil
	}
	return b.own.Keys()
}
