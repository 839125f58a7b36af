package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/user"
	"regexp"
	"strconv"
	"time"

	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/settings"
	"github.com/auroramesh/auroramesh/shared/store"
)

type keyCmd struct {
	Create keyCreateCmd `cmd:"" help:"Create an API key and print it once."`
	List   keyListCmd   `cmd:"" help:"List the API keys of a site, newest first."`
	Revoke keyRevokeCmd `cmd:"" help:"Revoke an API key permanently."`
}

func (*keyCmd) Help() string { return keyHelp }

var keyHelp = `Programs and people need a key for the API of a site with HTTP_AUTH=required.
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

// storeFlags select how a command manages API keys: through the API of a site, or directly in the database at
// DATABASE_URL.
type storeFlags struct {
	APIBase string `name:"api-base" placeholder:"URL" help:"Address of a site. Default: use the database in DATABASE_URL."`
	APIKey  string `name:"api-key" env:"AURORAMESH_API_KEY" placeholder:"KEY" help:"API key with the scope admin (${env})."`
}

func (f storeFlags) client() (*apiclient.Client, error) {
	base := cmp.Or(f.APIBase, os.Getenv("AURORAMESH_API_BASE"), os.Getenv("AURORA_API"))
	return siteFlags{APIBase: base, APIKey: f.APIKey, APIKeyFile: os.Getenv("AURORAMESH_API_KEY_FILE")}.client()
}

// errRemote is the result of [storeFlags.local] if the flags select the API of a site.
var errRemote = errors.New("the flags select the API of a site")

// local returns nil if a command that only reads can use the database in DATABASE_URL, and otherwise the reason why it
// must ask the API of the site.
func (f storeFlags) local() error {
	if f.APIBase != "" {
		return errRemote
	}
	all := environ()
	s, err := settings.Load(all)
	if err != nil || all["DATABASE_URL"] != "" || all["DATABASE_URL"+settings.FileSuffix] != "" {
		return nil // withStore reports what is wrong
	}
	return store.CheckExists(s.DatabaseURL)
}

// askSite reads something from the API of a site, because notLocal prevents reading the database. If no site answers and
// the user has not selected one, the error is notLocal.
func askSite[T any](f storeFlags, notLocal error, read func(*apiclient.Client) (T, error)) (found T, err error) {
	client, err := f.client()
	if err != nil {
		return found, err
	}
	found, err = read(client)
	if fault.Is(err, fault.Unavailable) && !errors.Is(notLocal, errRemote) {
		return found, fmt.Errorf("%w; no site answers at %s either", notLocal, client.Base())
	}
	return found, err
}

// withStore opens the database at DATABASE_URL and calls do with it.
func withStore(ctx context.Context, do func(*store.Store) error) (err error) {
	s, err := settings.Load(environ())
	if err != nil {
		return err
	}
	if err := store.CheckExists(s.DatabaseURL); err != nil {
		return err
	}
	st, err := store.Open(ctx, s.DatabaseURL)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	if err := st.Ready(ctx); err != nil {
		return err
	}
	return do(st)
}

// operator returns the principal for commands that change the database directly. It is the current user of this
// machine.
func operator() access.Principal {
	name := "unknown"
	if u, err := user.Current(); err == nil {
		name = u.Username
	}
	host, err := os.Hostname()
	if err != nil {
		host = "unknown"
	}
	return access.Principal{Kind: access.KindCommand, ID: name + "@" + host, Name: name, Scopes: access.Scopes()}
}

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

type keyCreateCmd struct {
	storeFlags
	jsonFlag
	Name    string         `required:"" help:"Name of the program or person that uses the key."`
	Scope   []access.Scope `required:"" help:"Scope of the key. Repeat the flag for several."`
	Expires lifetime       `placeholder:"TIME" help:"Validity, for example 12h, 90d or 52w. Default: unlimited."`
}

func (*keyCreateCmd) Help() string { return keyHelp }

// Run creates a key and prints it.
func (c *keyCreateCmd) Run(ctx context.Context, io *stdio) error {
	n := access.NewKey{Name: c.Name, Scopes: c.Scope}
	now := time.Now()
	if c.Expires > 0 {
		at := now.Add(time.Duration(c.Expires)).UTC().Truncate(time.Second)
		n.ExpiresAt = &at
	}
	if err := n.Validate(); err != nil {
		return err
	}
	created, err := c.create(ctx, n, now)
	if err != nil {
		return err
	}
	if c.JSON {
		return writeJSON(io.out, created)
	}
	var s sheet
	s.field("ID", created.ID)
	s.field("Name", created.Name)
	s.field("Scopes", access.Join(created.Scopes))
	s.field("Expires", stamp(created.ExpiresAt))
	s.field("Key", created.Secret)
	if err := s.write(io.out); err != nil {
		return err
	}
	_, err = fmt.Fprintln(io.err, "Save the key now: the site stores only its hash and cannot show it again.")
	return err
}

func (c *keyCreateCmd) create(ctx context.Context, n access.NewKey, now time.Time) (created access.MadeKey, err error) {
	if c.APIBase != "" {
		client, err := c.client()
		if err != nil {
			return created, err
		}
		return client.CreateKey(ctx, n)
	}
	err = withStore(ctx, func(st *store.Store) error {
		by := operator()
		if created, err = access.Make(n, string(by.Kind)+" "+by.ID, now); err != nil {
			return err
		}
		entry, err := auditEntry("key create", created.ID, now)
		if err != nil {
			return err
		}
		ctx := access.WithChangeRecord(ctx, access.NewChangeRecord(entry))
		return st.CreateKey(ctx, created.Key, access.Hash(created.Secret))
	})
	return created, err
}

type keyListCmd struct {
	storeFlags
	jsonFlag
	Limit int `default:"50" help:"Maximum number of keys, 1 to 200 (default ${default})."`
	Skip  int `default:"0" help:"Number of keys to skip (default ${default})."`
	allFlag
}

func (*keyListCmd) Help() string { return keyHelp }

// Run lists keys.
func (c *keyListCmd) Run(ctx context.Context, io *stdio) error {
	if err := checkNotZero("limit", c.Limit, ask.MaxLimit); err != nil {
		return err
	}
	page := ask.Page{Skip: c.Skip, Limit: c.Limit}
	if err := page.Validate(); err != nil {
		return err
	}
	list, err := readList(ctx, c.allFlag, page, c.list)
	if err != nil {
		return err
	}
	if c.JSON {
		return writeJSON(io.out, list)
	}
	t := newTable(io.out, "ID", "STATE", "NAME", "SCOPES", "CREATED", "EXPIRES", "LAST USED", "BY")
	for _, k := range list.Items {
		t.row(k.ID, keyState(k, time.Now()), plain(k.Name), access.Join(k.Scopes), stamp(&k.CreatedAt), stamp(k.ExpiresAt),
			stamp(k.LastUsedAt), plain(k.CreatedBy))
	}
	if err := t.write(io.out); err != nil {
		return err
	}
	return writePosition(io.out, list, "keys")
}

func (c *keyListCmd) list(ctx context.Context, p ask.Page) (list ask.List[access.Key], err error) {
	if err := c.local(); err != nil {
		return askSite(c.storeFlags, err, func(client *apiclient.Client) (ask.List[access.Key], error) { return client.Keys(ctx, p) })
	}
	err = withStore(ctx, func(st *store.Store) error {
		list, err = st.Keys(ctx, p)
		return err
	})
	return list, err
}

// keyState returns the state of a key: "good", "expired" or "revoked".
func keyState(k access.Key, now time.Time) string {
	switch {
	case k.RevokedAt != nil:
		return "revoked"
	case k.Good(now) != nil:
		return "expired"
	}
	return "good"
}

type keyRevokeCmd struct {
	storeFlags
	jsonFlag
	yesFlag
	ID string `arg:"" name:"id" help:"ID of the key: in amk_ID_… the part after amk_."`
}

func (*keyRevokeCmd) Help() string { return keyHelp }

// Run revokes a key.
func (c *keyRevokeCmd) Run(ctx context.Context, io *stdio) error {
	if _, isSecret := access.IDOf(c.ID); isSecret {
		return fault.New(fault.Invalid,
			"this is the key itself: use its ID, the part after amk_, and delete the key from your shell history")
	}
	if err := c.confirm(ctx, io, "Revoke the key "+c.ID+" permanently?"); err != nil {
		return err
	}
	k, err := c.revoke(ctx)
	if err != nil {
		return err
	}
	if c.JSON {
		return writeJSON(io.out, k)
	}
	return c.print(io.out, k)
}

func (c *keyRevokeCmd) revoke(ctx context.Context) (k access.Key, err error) {
	if c.APIBase != "" {
		client, err := c.client()
		if err != nil {
			return k, err
		}
		return client.RevokeKey(ctx, c.ID)
	}
	err = withStore(ctx, func(st *store.Store) error {
		entry, err := auditEntry("key revoke", c.ID, time.Now())
		if err != nil {
			return err
		}
		k, err = st.RevokeKey(access.WithChangeRecord(ctx, access.NewChangeRecord(entry)), c.ID, time.Now())
		return err
	})
	return k, err
}

func (*keyRevokeCmd) print(out io.Writer, k access.Key) error {
	_, err := fmt.Fprintf(out, "The key %s (%s) was revoked at %s. All gateways reject it within 5 s.\n", k.ID,
		plain(k.Name), stamp(k.RevokedAt))
	return err
}
