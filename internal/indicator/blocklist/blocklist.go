// Package blocklist prepares indicators for other products, such as firewalls, sensors and DNS resolvers. They may
// block what they get, so [Check] keeps values away from them that would harm the site.
package blocklist

import (
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/textutil"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Endpoints of the function "indicators". Both fail if the allow lists cannot be read.
var (
	Values = ask.Endpoint[Query, Page]{
		Function: ask.Indicators, Name: "values", Doc: "list a page of the active values that other products may block",
	}
	Collection = ask.Endpoint[federation.IndicatorQuery, ask.List[federation.Indicator]]{
		Function: ask.Indicators, Name: "collection",
		Doc: "list a page of indicators, in which those that must not be blocked are withdrawn",
	}
)

// Awaiting is the endpoint of the function "indicators" that reports the values for which [AwaitsConfirmation] is true,
// and those that an allow list keeps out.
var Awaiting = ask.Endpoint[ask.None, Report]{
	Function: ask.Indicators, Name: "awaiting", Doc: "name the values that need a confirmation for block lists",
}

// Query selects a page of active values, in the order in which their indicators arrived.
type Query struct {
	Type federation.IOCType `json:"type"`
	// After is [Page.Next] of the previous page, or zero.
	After time.Time `json:"after,omitzero"`
}

// Page is a part of a list. It can be empty although more pages follow, and pages can repeat a value.
type Page struct {
	Values []string  `json:"values"`
	Next   time.Time `json:"next,omitzero"` // zero on the last page
}

// The types of lists that contain the addresses and networks of one family.
const (
	ipv4 = "ipv4"
	ipv6 = "ipv6"
)

// Types returns the types of lists.
func Types() []string {
	return append(textutil.Strings(federation.IOCTypes()), ipv4, ipv6)
}

// The formats of lists.
const (
	Plain    = "plain"
	Base64   = "base64"   // a dataset of Suricata with the type string
	IPRep    = "iprep"    // a reputation file of Suricata
	RPZ      = "rpz"      // a response policy zone of a DNS resolver
	NoScheme = "noscheme" // URLs without their scheme, as PAN-OS expects them
)

// Formats returns the formats of lists.
func Formats() []string { return []string{Plain, Base64, IPRep, RPZ, NoScheme} }

// List selects the content and the format of a list. An empty format is [Plain].
type List struct{ Type, Format string }

// IOCType returns the type of the indicators in the list.
func (l List) IOCType() federation.IOCType {
	if l.Type == ipv4 || l.Type == ipv6 {
		return federation.IP
	}
	return federation.IOCType(l.Type)
}

// Validate returns an error for an unknown type or format, and for a format that cannot contain the type.
func (l List) Validate() error {
	var wrong fault.Fields
	switch {
	case l.Type == "":
		wrong.Add("type", "", "is required: one of "+strings.Join(Types(), ", "))
	case !slices.Contains(Types(), l.Type):
		wrong.Add("type", l.Type, "one of "+strings.Join(Types(), ", "))
	case l.Format != "" && !slices.Contains(Formats(), l.Format):
		wrong.Add("format", l.Format, "one of "+strings.Join(Formats(), ", "))
	case l.Format == IPRep && l.IOCType() != federation.IP:
		wrong.Add("type", l.Type, "ip, ipv4 or ipv6 with the format iprep")
	case l.Format == RPZ && l.IOCType() != federation.Domain:
		wrong.Add("type", l.Type, "domain with the format rpz")
	case l.Format == NoScheme && l.IOCType() != federation.URL:
		wrong.Add("type", l.Type, "url with the format noscheme")
	}
	return wrong.Err("invalid list")
}
