// Package uuids has what the package uuid of the standard library lacks.
package uuids

import (
	"crypto/sha1" //nolint:gosec // RFC 9562 prescribes it
	"uuid"
)

// URLs is the namespace of RFC 9562 for names that are URLs.
var URLs = uuid.MustParse("6ba7b811-9dad-11d1-80b4-00c04fd430c8")

// IsValid reports whether the text is a UUID.
func IsValid(text string) bool {
	_, err := uuid.Parse(text)
	return err == nil
}

// OfName returns the UUID of version 5 for a name in a namespace. The same name always gives the same UUID.
func OfName(namespace uuid.UUID, name []byte) uuid.UUID {
	sum := sha1.Sum(append(namespace[:], name...)) //nolint:gosec // RFC 9562 prescribes it
	id := uuid.UUID(sum[:16])
	id[6], id[8] = id[6]&0x0f|0x50, id[8]&0x3f|0x80
	return id
}
