package stix

import (
	"cmp"
	"time"

	"github.com/auroramesh/auroramesh/internal/sharing/label"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Object is a STIX object of the type indicator. Other types have only Type and ID.
type Object struct {
	Type        string     `json:"type"`
	SpecVersion string     `json:"spec_version,omitempty"`
	ID          string     `json:"id"`
	Created     time.Time  `json:"created,omitzero"`
	Modified    time.Time  `json:"modified,omitzero"`
	Revoked     bool       `json:"revoked,omitempty"`
	Name        string     `json:"name,omitempty"`
	Description string     `json:"description,omitempty"`
	Pattern     string     `json:"pattern,omitempty"`
	PatternType string     `json:"pattern_type,omitempty"`
	ValidFrom   time.Time  `json:"valid_from,omitzero"`
	ValidUntil  *time.Time `json:"valid_until,omitempty"`
	Markings    []string   `json:"object_marking_refs,omitempty"`
}

// ObjectOf returns an indicator as a STIX object. Its type must be one of [Types].
func ObjectOf(i federation.Indicator) Object {
	o := Object{
		Type: "indicator", SpecVersion: "2.1", ID: cmp.Or(i.STIXID, ID(i)),
		Created: milliseconds(i.Created), Modified: milliseconds(i.Updated),
		Revoked: i.Withdrawn, Name: i.Value, Description: i.Reason, Pattern: patternOf(i.Type, i.Value), PatternType: "stix",
		ValidFrom: milliseconds(i.Created),
	}
	until := milliseconds(i.Until)
	if i.Withdrawn && o.Modified.Before(until) { // some products, such as Elastic, read the end and ignore revoked
		until = o.Modified
	}
	// STIX requires an end after the start. Without one, the indicator would be valid for ever.
	if !until.After(o.ValidFrom) {
		until = o.ValidFrom.Add(time.Millisecond)
	}
	o.ValidUntil = &until
	if id := label.STIXID(i.TLP); id != "" {
		o.Markings = []string{id}
	}
	return o
}

func milliseconds(t time.Time) time.Time { return t.UTC().Truncate(time.Millisecond) }

// Reason returns why the object is an indicator.
func (o Object) Reason() string {
	if o.Description != "" {
		return o.Description
	}
	return o.Name
}

// TLP returns the most restrictive label of the object, or an empty label. It knows only the standard markings. Any
// other marking counts as amber+strict.
func (o Object) TLP() federation.TLP {
	var found label.Found
	for _, ref := range o.Markings {
		found.AddValue(ref, nil)
	}
	return found.TLP
}

// paths maps the types of indicators to the paths in STIX patterns. The first path is the one that this package writes.
var paths = map[federation.IOCType][]string{
	federation.IP: {
		"ipv4-addr:value", "ipv6-addr:value", "network-traffic:dst_ref.value", "network-traffic:src_ref.value",
	},
	federation.Domain:      {"domain-name:value", "hostname:value", "x-opencti-hostname:value"},
	federation.URL:         {"url:value"},
	federation.MD5:         {"file:hashes.MD5", "file:hashes.'MD5'"},
	federation.SHA1:        {"file:hashes.'SHA-1'", "file:hashes.SHA1", "file:hashes.'SHA1'"},
	federation.SHA256:      {"file:hashes.'SHA-256'", "file:hashes.SHA256", "file:hashes.'SHA256'"},
	federation.Email:       {"email-addr:value", "email-message:sender_ref.value", "email-message:from_ref.value"},
	federation.FilePath:    {"file:name"},
	federation.RegistryKey: {"windows-registry-key:key"},
	federation.Mutex:       {"mutex:name"},
	federation.UserAgent:   {"network-traffic:extensions.'http-request-ext'.request_header.'User-Agent'"},
}

// Types returns the types of indicators that have a STIX pattern.
func Types() []string {
	var types []string
	for _, t := range federation.IOCTypes() {
		if len(paths[t]) > 0 {
			types = append(types, string(t))
		}
	}
	return types
}
