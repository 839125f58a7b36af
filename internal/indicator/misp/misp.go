// Package misp reads the attributes of MISP. The import of indicators and the conversion of events to alerts both use
// it, so that they agree on which values an event reports.
package misp

import "strings"

// Attribute contains the fields of an attribute as text.
type Attribute struct {
	Type, Value, ToIDs, Deleted string
}

// IsSet reports whether a flag is set. The versions of MISP write it as a boolean or as a number.
func IsSet(flag string) bool { return flag == "1" || strings.EqualFold(flag, "true") }

// Use says what the author of an attribute wants it to be used for.
type Use int

// The uses.
const (
	Detection   Use = iota
	Context         // a value that the author has not marked for detection
	Description     // a comment, a link or another text about the event
	Deleted
)

// Part is a value in an attribute, with its type of IOC.
type Part struct{ Type, Value string }

// Read returns the use of the attribute and its values. It returns no values for a type that alerts do not contain.
func (a Attribute) Read() (use Use, parts []Part) {
	known := types[a.Type]
	for i, value := range strings.SplitN(a.Value, "|", len(known)) {
		if known[i] != "" {
			parts = append(parts, Part{known[i], value})
		}
	}
	switch {
	case IsSet(a.Deleted):
		return Deleted, nil
	case IsSet(a.ToIDs):
		return Detection, parts
	case len(parts) == 0 || a.Type == "link":
		return Description, nil
	}
	return Context, parts
}

// types maps the types of MISP to those of indicators. In a type with several parts, such as filename|md5, an empty
// type stands for a part that is no indicator.
var types = map[string][]string{
	"ip-src": {"ip"}, "ip-dst": {"ip"}, "ip-src|port": {"ip", ""}, "ip-dst|port": {"ip", ""},
	"domain": {"domain"}, "hostname": {"domain"}, "hostname|port": {"domain", ""}, "domain|ip": {"domain", "ip"},
	"url": {"url"}, "uri": {"url"}, "link": {"url"},
	"md5": {"hash_md5"}, "sha1": {"hash_sha1"}, "sha256": {"hash_sha256"},
	"filename|md5": {"", "hash_md5"}, "filename|sha1": {"", "hash_sha1"}, "filename|sha256": {"", "hash_sha256"},
	"malware-sample":       {"", "hash_md5"},
	"x509-fingerprint-md5": {"hash_md5"}, "x509-fingerprint-sha1": {"hash_sha1"},
	"x509-fingerprint-sha256": {"hash_sha256"},
	"email":                   {"email"}, "email-src": {"email"}, "email-dst": {"email"}, "email-reply-to": {"email"},
	"whois-registrant-email": {"email"}, "dns-soa-email": {"email"},
	"filename": {"file_path"}, "mutex": {"mutex"}, "regkey": {"registry_key"}, "regkey|value": {"registry_key", ""},
	"user-agent": {"user_agent"}, "vulnerability": {"cve"},
}
