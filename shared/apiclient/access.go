package apiclient

import (
	"context"
	"net/http"
	"net/url"
	"strconv"

	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
)

const keysPath = "/api/v1/access/keys"

// Me returns the principal that the site has authenticated for this client.
func (c *Client) Me(ctx context.Context) (access.Principal, error) {
	var p access.Principal
	_, err := c.call(ctx, "checking access to the site", http.MethodGet, "/api/v1/access/me", nil, nil, &p)
	return p, err
}

// Keys returns a page of the site's API keys, newest first.
func (c *Client) Keys(ctx context.Context, p ask.Page) (ask.List[access.Key], error) {
	var list ask.List[access.Key]
	_, err := c.call(ctx, "listing the keys", http.MethodGet, keysPath, pageQuery(p), nil, &list)
	return list, err
}

// CreateKey creates an API key. The request is never retried: if the response was lost, the key exists, but nobody
// knows its secret.
func (c *Client) CreateKey(ctx context.Context, n access.NewKey) (access.MadeKey, error) {
	var made access.MadeKey
	_, err := c.once().call(ctx, "creating the key", http.MethodPost, keysPath, nil, n, &made)
	return made, err
}

// RevokeKey revokes an API key permanently.
func (c *Client) RevokeKey(ctx context.Context, id string) (access.Key, error) {
	var k access.Key
	if id == "" {
		return k, fault.New(fault.NotFound, "there is no key with this id")
	}
	_, err := c.call(ctx, "revoking the key "+id, http.MethodDelete, keysPath+"/"+url.PathEscape(id), nil, nil, &k)
	return k, err
}

const auditPath = "/api/v1/access/audit"

// Audit returns a page of the audit log, newest first.
func (c *Client) Audit(ctx context.Context, f ask.AuditFilter) (ask.AuditPage, error) {
	q := url.Values{}
	if f.Before > 0 {
		q.Set("before", strconv.FormatInt(f.Before, 10))
	}
	if f.Limit > 0 {
		q.Set("limit", strconv.Itoa(f.Limit))
	}
	if f.Text != "" {
		q.Set("q", f.Text)
	}
	if f.Failed {
		q.Set("result", "failed")
	}
	var page ask.AuditPage
	_, err := c.call(ctx, "reading the audit log", http.MethodGet, auditPath, q, nil, &page)
	return page, err
}

// VerifyAudit verifies the audit log at the site.
func (c *Client) VerifyAudit(ctx context.Context) (access.Verification, error) {
	var v access.Verification
	_, err := c.call(ctx, "verifying the audit log", http.MethodGet, auditPath+"/verification", nil, nil, &v)
	return v, err
}
