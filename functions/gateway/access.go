package gateway

import (
	"context"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
)

const (
	keysPath = "/api/v1/access/keys"
	keyPath  = keysPath + "/{id}"

	auditPath = "/api/v1/access/audit"
)

func (g *gateway) registerAccess(api huma.API) {
	op := operation(http.MethodGet, "/api/v1/access/me", "get-me", tagAccess, "Show the current principal",
		"Returns the principal of this request and its scopes. With HTTP_AUTH=none, a request without a key has all "+
			"scopes.")
	huma.Register(api, op, func(ctx context.Context, _ *struct{}) (*answer[access.Principal], error) {
		p, ok := access.PrincipalOf(ctx)
		if !ok { // cannot happen: the route requires authentication
			return nil, fault.New(fault.Unauthorized, "authentication required")
		}
		return &answer[access.Principal]{p}, nil
	})

	op = operation(http.MethodGet, keysPath, "list-keys", tagAccess, "List API keys",
		"Returns the API keys of the site, newest first, including revoked and expired ones.")
	op.Parameters = listParams()
	huma.Register(api, op, func(ctx context.Context, in *params) (*answer[ask.List[access.Key]], error) {
		return replyList(call(ctx, g, ask.ListKeys, in.listPage()))
	})

	op = operation(http.MethodPost, keysPath, "create-key", tagAccess, "Create an API key",
		"Creates an API key. Only this response contains the secret; the site stores a hash of it.")
	op.DefaultStatus = http.StatusCreated
	registerBody(api, op, func(ctx context.Context, in *body[access.NewKey]) (*answer[access.MadeKey], error) {
		p, _ := access.PrincipalOf(ctx)
		return reply(call(ctx, g, ask.CreateKey, ask.KeyRequest{NewKey: in.Value, By: string(p.Kind) + " " + p.ID}))
	}, map[string]*huma.Example{
		"sensor": {Summary: "A sensor that raises alerts", Value: access.NewKey{
			Name: "suricata dmz", Scopes: []access.Scope{access.AlertsRaise},
		}},
		"analyst": {Summary: "An analyst, with an expiry date", Value: access.NewKey{
			Name: "r.haas", Scopes: []access.Scope{access.AlertsRead, access.AlertsWrite, access.SitesRead},
			ExpiresAt: new(time.Date(2126, 1, 31, 0, 0, 0, 0, time.UTC)),
		}},
	})

	op = operation(http.MethodDelete, keyPath, "revoke-key", tagAccess, "Revoke an API key",
		"Revokes a key permanently and ends the sessions that were opened with it. All gateways of the site reject it "+
			"within "+CredentialCacheTime.String()+". The key stays in the list.", http.StatusNotFound)
	op.Parameters = []*huma.Param{
		inPath("id", "ID of the key: the part ID of its secret amk_ID_…", textOf(access.MaxName)),
	}
	huma.Register(api, op, func(ctx context.Context, in *params) (*answer[access.Key], error) {
		id := ask.KeyID{ID: in.text("id")}
		key, err := callValid(ctx, g, ask.RevokeKey, id)
		if err == nil {
			g.credentials.forgetPrincipal(key.ID)
		}
		return reply(key, err)
	})
	g.registerAudit(api)
}

func (g *gateway) registerAudit(api huma.API) {
	op := operation(http.MethodGet, auditPath, "list-audit", tagAccess, "List audit records",
		"Returns the changes, exports and rejected attempts: who did what to which object, from where, and with what "+
			"result; newest first. To get the next page, set before to the value of next.")
	op.Parameters = []*huma.Param{
		{
			Name: "before", In: "query", Description: "Return only records with a lower seq",
			Schema: &huma.Schema{Type: huma.TypeInteger, Minimum: new(1.0)},
		},
		pageParams()[1],
		inQuery("q", "Return only records with this text in who, name, from, action, target, verb, object, "+
			"object_ids or details, or with exactly this verb and object, such as close alert", textOf(200)),
		inQuery("result", "failed: return only records with a result from 400",
			&huma.Schema{Type: huma.TypeString, Enum: enumOf([]string{"failed"})}),
	}
	huma.Register(api, op, func(ctx context.Context, in *params) (*answer[ask.AuditPage], error) {
		filter := ask.AuditFilter{Before: int64(in.number("before")), Limit: in.number("limit")}
		filter.Text, filter.Failed = in.text("q"), in.text("result") != ""
		page, err := call(ctx, g, ask.ListAudit, filter)
		if page.Items == nil {
			page.Items = []access.Record{}
		}
		return reply(page, err)
	})

	op = operation(http.MethodGet, auditPath+"/verification", "verify-audit", tagAccess, "Verify the audit log",
		"Verifies the hash chain of the audit log and returns the first record that breaks it. If this takes longer than "+
			CallTimeout.String()+", use the command auroramesh audit verify.")
	forwardEmpty(g, api, op, ask.VerifyAudit)
}
