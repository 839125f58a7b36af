package doctor

import "context"

// signIn reports single sign-on with the default scopes, with which no person can administer the site.
func signIn(_ context.Context, p *probe) []Finding {
	if p.Settings.OIDCClient == "" || p.Settings.OIDCScopes != "" || p.Settings.OIDCRoles != "" {
		return nil
	}
	return found("OIDC_SCOPES is not set, so the console does not request the scope admin at sign-in",
		`Give people roles with OIDC_ROLES, such as "groups: soc-admins=admin, soc=analyst". `+
			`Or set OIDC_SCOPES="alerts:read alerts:write sites:read sharing:write". Add admin only if the identity provider `+
			"grants it to administrators alone. Keycloak grants a client scope without a role to every user.")
}
