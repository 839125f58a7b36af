package access

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"
)

// Activity says what a principal did to which objects. It contains only IDs, names and settings, because nothing in the
// audit log can be erased. It is empty in the records of version 0.4.0 and older.
type Activity struct {
	Verb   string `json:"verb,omitempty"`   // for example "close"
	Object string `json:"object,omitempty"` // the kind of the objects, for example "alert"
	// ObjectIDs contains the IDs or names of the objects, separated by ", ".
	ObjectIDs string `json:"object_ids,omitempty"`
	// Details contains the values of the change as NAME=VALUE, separated by "; ".
	Details string `json:"details,omitempty"`
}

// maxActivityText is the maximum length of the IDs and of the details, in characters. The IDs of all alerts that one
// transaction changes fit into it.
const maxActivityText = 64 << 10

// Of returns the activity for the objects with these IDs.
func (a Activity) Of(ids ...string) Activity {
	a.ObjectIDs = strings.Join(ids, ", ")
	return a
}

// With returns the activity with a further detail. It adds nothing if all values are empty.
func (a Activity) With(name string, values ...string) Activity {
	if !slices.ContainsFunc(values, func(v string) bool { return v != "" }) {
		return a
	}
	if a.Details != "" {
		a.Details += "; "
	}
	a.Details += name + "=" + strings.Join(values, ", ")
	return a
}

const (
	digestMark = "." // separates the ID of an entry from the digest of its activity
	digestSize = 16  // in bytes
)

// idSuffix returns the end of the ID of a record with this activity, which must be clean. The hash of a record covers
// the activity through this suffix, so that versions without activities compute the same hash.
func (a Activity) idSuffix() string {
	if a == (Activity{}) {
		return ""
	}
	sum := sha256.Sum256([]byte(a.Verb + "\n" + a.Object + "\n" + a.ObjectIDs + "\n" + a.Details))
	return digestMark + hex.EncodeToString(sum[:digestSize])
}

// EntryID returns the ID with which the entry of the record was sent. The ID of the record begins with it.
func (r Record) EntryID() string {
	if end := len(r.ID) - 2*digestSize - len(digestMark); end >= 0 && strings.HasPrefix(r.ID[end:], digestMark) {
		return r.ID[:end]
	}
	return r.ID
}
