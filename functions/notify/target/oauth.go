package target

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/wneessen/go-mail/smtp"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"

	"github.com/auroramesh/auroramesh/internal/admin/oidc"
)

const exchangeScope = "https://outlook.office365.com/.default"

// checkOAuth checks the fields with which an e-mail target gets an access token.
func (t *Target) checkOAuth(add func(field, value, allowed string)) {
	if t.TokenURL+t.ClientID+t.Scope == "" {
		return
	}
	if !oidc.ValidURL(t.TokenURL) {
		add("token_url", t.TokenURL, "an address such as https://login.microsoftonline.com/TENANT_ID/oauth2/v2.0/token")
	}
	if t.ClientID == "" {
		add("client_id", "", "is required with token_url: the ID of the application")
	}
	if t.Username == "" {
		add("username", "", "is required with token_url: the address of the mailbox")
	}
}

// authenticateWithToken requests an access token, and logs in with XOAUTH2.
func (t *Target) authenticateWithToken(ctx context.Context, c *smtp.Client, secret string) error {
	config := clientcredentials.Config{
		ClientID: t.ClientID, ClientSecret: secret, TokenURL: t.TokenURL, AuthStyle: oauth2.AuthStyleInParams,
		Scopes: strings.Fields(cmp.Or(t.Scope, exchangeScope)),
	}
	token, err := config.Token(context.WithValue(ctx, oauth2.HTTPClient, client))
	if err != nil {
		return fmt.Errorf("requesting a token: %w", err)
	}
	return c.Auth(smtp.XOAuth2Auth(t.Username, token.AccessToken))
}
