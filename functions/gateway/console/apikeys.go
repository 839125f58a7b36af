package console

import (
	"context"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/badfield"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// keyRoles are the roles of people, and the two scopes that programs usually need alone.
var keyRoles = append([]choice{
	{Value: string(access.AlertsRaise), Name: "Sensor: only raises alerts"},
	{Value: string(access.IndicatorsRead), Name: "Firewall or SIEM: only reads indicators"},
}, roleChoices...)

// keyScopes returns the scopes for a value of [keyRoles].
func keyScopes(value string) []access.Scope {
	if scopes := access.Role(value).Scopes(); scopes != nil {
		return scopes
	}
	return []access.Scope{access.Scope(value)}
}

// keysPage lists the API keys.
type keysPage struct {
	Items []access.Key
	Roles []choice
	Now   time.Time
	Hold  string // see [Console.holdNotice]
}

// Works reports whether a key is neither revoked nor expired.
func (p keysPage) Works(key access.Key) bool { return key.Good(p.Now) == nil }

func (k *Console) allKeys(ctx context.Context) (all []access.Key, err error) {
	for page := (ask.Page{Limit: ask.MaxLimit}); ; {
		keys, err := call(ctx, k, ask.ListKeys, page)
		if all, page.After = append(all, keys.Items...), keys.Next; err != nil || keys.Next == "" {
			return all, err
		}
	}
}

func (k *Console) showKeys(w http.ResponseWriter, r *http.Request, done result) {
	all, err := k.allKeys(r.Context())
	showSettings(k, w, r, settingsPage{"apikeys", "API keys", done, []formField{
		{Name: "name", Label: "Name", Value: r.PostForm.Get("name"), Max: access.MaxName,
			Hint: "The program that uses the key."},
		{Name: "scopes", Label: "Role", Options: optionsOf(r.PostForm.Get("scopes"), keyRoles...)},
		{Name: "days", Label: "Valid for days", Value: r.PostForm.Get("days"), Max: 5, Optional: true,
			Hint: "Leave it empty for a key that does not expire."},
	}}, keysPage{all, keyRoles, k.Now(), k.holdNotice(r)}, err)
}

func (k *Console) addKey(r *http.Request) result {
	n := access.NewKey{Name: strings.TrimSpace(r.PostForm.Get("name")), Scopes: keyScopes(r.PostForm.Get("scopes"))}
	if text := strings.TrimSpace(r.PostForm.Get("days")); text != "" {
		days, err := strconv.Atoi(text)
		if err != nil || days < 1 || days > 99_999 {
			return result{err: badfield.Error("the key is not valid", "days", text, "a whole number from 1 to 99999")}
		}
		n.ExpiresAt = new(k.Now().AddDate(0, 0, days))
	}
	if err := n.Validate(); err != nil { // limits the size of the audit record
		return result{err: err}
	}
	access.ChangeRecordOf(r.Context()).AddToTarget(n.Name + "/" + r.PostForm.Get("scopes"))
	return k.createKey(r.Context(), n)
}

func (k *Console) createKey(ctx context.Context, n access.NewKey) result {
	p, _ := access.PrincipalOf(ctx)
	made, err := call(ctx, k, ask.CreateKey, ask.KeyRequest{NewKey: n, By: string(p.Kind) + " " + p.ID})
	return result{Text: "Save the key for " + n.Name + " now. It is not shown again.", Secret: made.Secret, err: err}
}

func (k *Console) revokeKey(r *http.Request) result {
	key, err := call(r.Context(), k, ask.RevokeKey, ask.KeyID{ID: r.PathValue("name")})
	return result{Text: "The key for " + key.Name + " is revoked.", err: err}
}

// replaceKey creates a key with the name and the expiry of another, and revokes that one. The scopes of a key never
// change, because a secret that was given to a sensor must not gain rights.
func (k *Console) replaceKey(r *http.Request) result {
	all, err := k.allKeys(r.Context())
	if err != nil {
		return result{err: err}
	}
	i := slices.IndexFunc(all, func(key access.Key) bool { return key.ID == r.PathValue("name") })
	if i < 0 || all[i].Good(k.Now()) != nil {
		return result{err: fault.New(fault.NotFound, "there is no valid key with this ID")}
	}
	n := access.NewKey{Name: all[i].Name, Scopes: all[i].Scopes, ExpiresAt: all[i].ExpiresAt}
	if value := r.PostForm.Get("scopes"); value != "" {
		n.Scopes = keyScopes(value)
	}
	done := k.createKey(r.Context(), n)
	if done.err == nil {
		if err := k.revokeKey(r).err; err != nil {
			done.Warning = "The old key may still work: revoke it. " + k.errorText(r, err)
		}
	}
	return done
}
