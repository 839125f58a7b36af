// Package apikey implements "auroramesh api-key": create, list and revoke API keys.
package apikey

import (
	"context"
	"fmt"
	"regexp"
	"strconv"
	"time"

	"github.com/auroramesh/auroramesh/app/sitedb"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/flagvalue"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/prompt"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/siteclient"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/sitestore"
	"github.com/auroramesh/auroramesh/internal/admin/activity"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// Command contains the subcommands of "auroramesh api-key".
type Command struct {
	Create createCmd `cmd:"" help:"Create an API key and print it once."`
	List   listCmd   `cmd:"" help:"List the API keys of a site, newest first."`
	Revoke revokeCmd `cmd:"" help:"Revoke an API key permanently."`
}

// Help returns the details for --help.
func (*Command) Help() string { return keyHelp }

var keyHelp = `Programs need a key for the API, except for sensors on the machine of the site.
Scopes: ` + access.ScopeNames() + `.
admin includes all. Give sensors alerts:raise, with which they can read nothing.

The commands use the database in DATABASE_URL, so that you can create the first key.
With --api-base they use the API of a site, which requires a key with the scope admin.
Without a database, list asks the API at AURORAMESH_API_BASE.

Examples:
  auroramesh api-key create --name suricata --scope alerts:raise
  auroramesh api-key create --name r.haas --scope alerts:read --scope sites:read --expires 90d
  auroramesh api-key list
  auroramesh api-key revoke 7k2m4q6w3x5y7`

// lifetime is the validity of a key, for example 90d. Zero means unlimited.
type lifetime time.Duration

var (
	lifetimeForm = regexp.MustCompile(`^([1-9][0-9]{0,4})([hdw])$`)
	hoursOf      = map[string]time.Duration{"h": 1, "d": 24, "w": 7 * 24}
)

// UnmarshalText implements [encoding.TextUnmarshaler].
func (l *lifetime) UnmarshalText(text []byte) error {
	m := lifetimeForm.FindStringSubmatch(string(text))
	if m == nil {
		return fmt.Errorf("invalid lifetime %q: use a number from 1 to 99999 and h, d or w, such as 90d", text)
	}
	n, err := strconv.Atoi(m[1])
	*l = lifetime(time.Duration(n) * hoursOf[m[2]] * time.Hour)
	return err
}

type createCmd struct {
	sitestore.Flags
	output.JSONFlag
	Name    string         `required:"" help:"Name of the program or person that uses the key."`
	Scope   []access.Scope `required:"" help:"Scope of the key. Repeat the flag for several."`
	Expires lifetime       `placeholder:"TIME" help:"Validity, for example 12h, 90d or 52w. Default: unlimited."`
}

func (*createCmd) Help() string { return keyHelp }

// Run creates a key and prints it.
func (c *createCmd) Run(ctx context.Context, env *program.Env) error {
	n := access.NewKey{Name: c.Name, Scopes: c.Scope}
	now := time.Now()
	if c.Expires > 0 {
		n.ExpiresAt = new(now.Add(time.Duration(c.Expires)).UTC().Truncate(time.Second))
	}
	if err := n.Validate(); err != nil {
		return err
	}
	created, err := c.create(ctx, env, n, now)
	if err != nil {
		return err
	}
	if c.JSON {
		return output.WriteJSON(env.Out, created)
	}
	var s output.Sheet
	s.Field("ID", created.ID)
	s.Field("Name", created.Name)
	s.Field("Scopes", access.Join(created.Scopes))
	s.Field("Expires", output.Stamp(created.ExpiresAt))
	s.Field("Key", created.Secret)
	if err := s.Print(env.Out); err != nil {
		return err
	}
	_, err = fmt.Fprintln(env.Err, "Save the key now: the site stores only its hash and cannot show it again.")
	return err
}

func (c *createCmd) create(ctx context.Context, env *program.Env, n access.NewKey,
	now time.Time) (created access.MadeKey, err error) {
	if c.APIBase != "" {
		client, err := c.Client(env)
		if err != nil {
			return created, err
		}
		return client.CreateKey(ctx, n)
	}
	return sitestore.WithResult(ctx, func(st *store.Store) (access.MadeKey, error) {
		return sitedb.CreateKey(ctx, st, n, now)
	})
}

type listCmd struct {
	sitestore.Flags
	output.JSONFlag
	Limit int `default:"50" help:"Maximum number of keys, 1 to 200 (default ${default})."`
	Skip  int `default:"0" help:"Number of keys to skip (default ${default})."`
	siteclient.AllFlag
}

func (*listCmd) Help() string { return keyHelp }

// Run lists keys.
func (c *listCmd) Run(ctx context.Context, env *program.Env) error {
	if err := flagvalue.CheckNotZero("limit", c.Limit, ask.MaxLimit); err != nil {
		return err
	}
	page := ask.Page{Skip: c.Skip, Limit: c.Limit}
	if err := page.Validate(); err != nil {
		return err
	}
	read := func(ctx context.Context, p ask.Page) (ask.List[access.Key], error) {
		return sitestore.Read(ctx, env, c.Flags,
			func(st *store.Store) (ask.List[access.Key], error) { return st.Keys(ctx, p) },
			func(client *apiclient.Client) (ask.List[access.Key], error) { return client.Keys(ctx, p) })
	}
	list, err := siteclient.ReadList(ctx, c.AllFlag, page, read)
	if err != nil {
		return err
	}
	if c.JSON {
		return output.WriteJSON(env.Out, list)
	}
	t := output.NewTable(env.Out, "ID", "STATE", "NAME", "SCOPES", "CREATED", "EXPIRES", "LAST USED", "BY")
	for _, k := range list.Items {
		t.Row(k.ID, keyState(k, time.Now()), output.Plain(k.Name), access.Join(k.Scopes), output.Stamp(&k.CreatedAt),
			output.Stamp(k.ExpiresAt), output.Stamp(k.LastUsedAt), output.Plain(creator(k)))
	}
	return output.WritePage(env.Out, t, list, "keys")
}

// creator returns the principal that has created a key, with its name if that is known.
func creator(k access.Key) string {
	if k.CreatedByName == "" {
		return k.CreatedBy
	}
	return k.CreatedByName + " (" + k.CreatedBy + ")"
}

// keyState returns the state of a key: "good", "suspended", "expired" or "revoked".
func keyState(k access.Key, now time.Time) string {
	switch {
	case k.RevokedAt != nil:
		return "revoked"
	case k.Good(now) != nil:
		return "expired"
	case k.Suspended:
		return "suspended"
	}
	return "good"
}

type revokeCmd struct {
	sitestore.Flags
	output.JSONFlag
	prompt.YesFlag
	ID string `arg:"" name:"id" help:"ID of the key: in amk_ID_… the part after amk_."`
}

func (*revokeCmd) Help() string { return keyHelp }

// Run revokes a key.
func (c *revokeCmd) Run(ctx context.Context, env *program.Env) error {
	if _, isSecret := access.IDOf(c.ID); isSecret {
		return fault.New(fault.Invalid,
			"this is the key itself: use its ID, the part after amk_, and delete the key from your shell history")
	}
	if err := c.Confirm(ctx, env, "Revoke the key "+c.ID+" permanently?"); err != nil {
		return err
	}
	k, err := c.revoke(ctx, env)
	if err != nil {
		return err
	}
	return c.Reportf(env.Out, k, "The key %s (%s) was revoked at %s. All gateways reject it within 5 s.\n", k.ID,
		output.Plain(k.Name), output.Stamp(k.RevokedAt))
}

func (c *revokeCmd) revoke(ctx context.Context, env *program.Env) (k access.Key, err error) {
	if c.APIBase != "" {
		client, err := c.Client(env)
		if err != nil {
			return k, err
		}
		return client.RevokeKey(ctx, c.ID)
	}
	return sitestore.WithResult(ctx, func(st *store.Store) (access.Key, error) {
		entry, err := sitedb.AuditEntry("key revoke", c.ID, activity.RevokeKey.Of(c.ID), time.Now())
		if err != nil {
			return k, err
		}
		return st.RevokeKey(access.WithChangeRecord(ctx, access.NewChangeRecord(entry)), c.ID, time.Now())
	})
}
