package ask

import (
	"regexp"
	"strconv"
	"time"

	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// Endpoints of the function "access". Callers send hashes of secrets, never the secrets.
var (
	CheckKey = Endpoint[KeyProof, AuthenticatedPrincipal]{
		Function: "access", Name: "checkkey", Doc: "return the owner and scopes of the API key with this hash",
	}
	CreateKey = Endpoint[KeyRequest, access.MadeKey]{
		Function: "access", Name: "createkey", Doc: "create an API key and return its secret once",
	}
	ListKeys = Endpoint[Page, List[access.Key]]{
		Function: "access", Name: "listkeys", Doc: "list a page of API keys, newest first",
	}
	RevokeKey = Endpoint[KeyID, access.Key]{
		Function: "access", Name: "revokekey", Doc: "revoke an API key and its sessions permanently",
	}
	OpenSession = Endpoint[KeyProof, Session]{
		Function: "access", Name: "opensession", Doc: "open a session for the holder of an API key",
	}
	OpenIssuerSession = Endpoint[IssuerSession, Session]{
		Function: "access", Name: "openissuersession",
		Doc: "open a session for a user authenticated by the OIDC issuer",
	}
	CheckSession = Endpoint[SessionProof, AuthenticatedPrincipal]{
		Function: "access", Name: "checksession", Doc: "return the owner and scopes of the session with this hash",
	}
	AppendAudit = Endpoint[AuditEntries, access.Head]{
		Function: "access", Name: "appendaudit", Doc: "append entries to the audit log",
	}
	ListAudit = Endpoint[AuditFilter, AuditPage]{
		Function: "access", Name: "listaudit", Doc: "list a page of the audit log, newest first",
	}
	VerifyAudit = Endpoint[AuditCheck, access.Verification]{
		Function: "access", Name: "verifyaudit", Doc: "verify the audit log and return the first broken record",
	}
	CloseSession = Endpoint[SessionProof, None]{
		Function: "access", Name: "closesession", Doc: "close a session",
	}
)

var hashForm = regexp.MustCompile(`^[0-9a-f]{64}$`)

// KeyProof authenticates the holder of an API key.
type KeyProof struct {
	ID   string `json:"id"`
	Hash string `json:"hash"`
}

// Validate returns an error if the hash has an invalid format.
func (k KeyProof) Validate() error { return checkHash(k.Hash) }

// SessionProof authenticates the holder of a session.
type SessionProof struct {
	Hash string `json:"hash"`
}

// Validate returns an error if the hash has an invalid format.
func (s SessionProof) Validate() error { return checkHash(s.Hash) }

func checkHash(hash string) error {
	if !hashForm.MatchString(hash) {
		return fault.New(fault.Unauthorized, "invalid key format")
	}
	return nil
}

// IssuerSession is a user whom the gateway has authenticated with the OIDC issuer.
type IssuerSession struct {
	Principal access.Principal `json:"principal"`
	// CheckedAt is when the issuer last checked the user, or zero if it does not say.
	CheckedAt time.Time `json:"checked_at,omitzero"`
}

// Validate returns an error if the principal has no ID.
func (s IssuerSession) Validate() error {
	if s.Principal.ID == "" {
		return fault.New(fault.Unauthorized, "authentication required")
	}
	return nil
}

// AuthenticatedPrincipal is a principal and the time its credential expires.
type AuthenticatedPrincipal struct {
	Principal access.Principal `json:"principal"`
	// Until is nil if the credential does not expire.
	Until *time.Time `json:"until,omitempty"`
}

// Session is the response to opening a session. No other response contains the secret of the session.
type Session struct {
	Secret    string           `json:"secret"`
	Until     time.Time        `json:"until"`
	Principal access.Principal `json:"principal"`
}

// KeyRequest is a request to create an API key. By identifies the principal that creates it.
type KeyRequest struct {
	access.NewKey
	By string `json:"by"`
}

// KeyID identifies an API key.
type KeyID struct {
	ID string `json:"id"`
}

// Validate returns a NotFound error for an ID that no key can have.
func (k KeyID) Validate() error {
	if k.ID == "" || !validText(k.ID, access.MaxName) {
		return fault.New(fault.NotFound, "there is no key with this id")
	}
	return nil
}

// AuditEntries is a request to append entries to the audit log, in their order.
type AuditEntries struct {
	Entries []access.Entry `json:"entries"`
}

// AuditFilter selects a page of the audit log.
type AuditFilter struct {
	// Before limits the page to records with a lower sequence number. 0: start with the newest record.
	Before int64 `json:"before"`
	Limit  int   `json:"limit"`
	// Text selects the records whose principal, address, action, target or activity contains it, in any case.
	Text string `json:"q,omitempty"`
	// Failed selects the requests that were rejected or have failed.
	Failed bool `json:"failed,omitempty"`
}

// Validate returns an error for values out of range.
func (f AuditFilter) Validate() error {
	var wrong fault.Fields
	if !validText(f.Text, 200) {
		wrong.Add("q", f.Text, "at most 200 characters"+lengthOf(f.Text))
	}
	if f.Before < 0 {
		wrong.Add("before", strconv.FormatInt(f.Before, 10), "a sequence number from 1, or 0 for the newest")
	}
	if f.Limit < 0 || f.Limit > MaxLimit {
		wrong.Add("limit", itoa(f.Limit), "a whole number from 1 to "+itoa(MaxLimit))
	}
	return wrong.Err("the page is not valid")
}

// AuditPage is a page of records of the audit log.
type AuditPage struct {
	Items []access.Record `json:"items"`
	// Head identifies the newest record of the whole log, not of this page.
	Head access.Head `json:"head"`
	// Next is [AuditFilter.Before] for the next page, or 0. With a filter, even an empty page can have one.
	Next int64 `json:"next,omitempty"`
}

// AuditCheck is a request to verify the audit log.
type AuditCheck struct {
	// Noted is the head of the audit log as it was saved outside the database at an earlier time, or nil. The log must
	// still contain the record that it identifies.
	Noted *access.Head `json:"noted,omitempty"`
}
