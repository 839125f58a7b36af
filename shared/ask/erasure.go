package ask

import (
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Endpoints of the function "timeline" for erasures.
var (
	Erase = Endpoint[NewErasure, federation.Erasure]{
		Function: Erasures, Name: "erase", Doc: "erase a note, a file, a raw log, an alert or an indicator at all sites",
	}
	GetErasure = Endpoint[ErasureID, federation.Erasure]{
		Function: Erasures, Name: "erasure", Doc: "return which sites have confirmed an erasure",
	}
)

// NewErasure is a request to erase content.
type NewErasure struct {
	Target federation.ErasureTarget `json:"target"`
	// ID is that of the entry, that of the alert at this site, or the STIX ID of the indicator.
	ID     string `json:"id"`
	Reason string `json:"reason"`
	// ThisSiteOnly erases only the copy of this site.
	ThisSiteOnly bool `json:"this_site_only,omitempty"`
}

// Validate returns an error that names every missing and every invalid field.
func (n NewErasure) Validate() error {
	var wrong fault.Fields
	if !slices.Contains(federation.ErasureTargets(), n.Target) {
		wrong.Add("target", string(n.Target), federation.ErasureTargetForm)
	}
	if n.ID == "" || !validText(n.ID, federation.MaxAlertID) {
		wrong.Add("id", n.ID, "the ID of an entry or an alert, or the STIX ID of an indicator")
	}
	if strings.TrimSpace(n.Reason) == "" || !validText(n.Reason, federation.MaxReason) {
		wrong.Add("reason", n.Reason, "1 to "+itoa(federation.MaxReason)+" characters"+lengthOf(n.Reason))
	}
	return wrong.Err("the erasure is not valid")
}

// LacksRight reports whether err rejects the request because the site may erase only its own copy. Such a Conflict
// error names the field this_site_only.
func (n NewErasure) LacksRight(err error) bool {
	namesField := func(f fault.Field) bool { return f.Name == "this_site_only" }
	return !n.ThisSiteOnly && fault.Is(err, fault.Conflict) && slices.ContainsFunc(fault.Of(err).Fields, namesField)
}

// ErasureID identifies an erasure.
type ErasureID struct {
	ID string `json:"id"`
}

// Validate returns an error for a text that cannot be an ID.
func (e ErasureID) Validate() error {
	if e.ID == "" || !validText(e.ID, federation.MaxAlertID) {
		return fault.New(fault.NotFound, "erasure %q not found at this site", e.ID)
	}
	return nil
}
