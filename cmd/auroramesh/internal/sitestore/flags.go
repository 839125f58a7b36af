package sitestore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/auroramesh/auroramesh/app/sitedir"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/siteclient"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// Flags select how a command reaches a site: through its API, or directly in the database at DATABASE_URL.
type Flags struct {
	APIBase string `name:"api-base" placeholder:"URL" help:"Address of a site. Default: use the database in DATABASE_URL."`
	APIKey  string `name:"api-key" env:"AURORAMESH_API_KEY" placeholder:"KEY" help:"API key with the scope admin (${env})."`
}

// Client returns a client for the API of the site in the flags or, without them, in the variables.
func (f Flags) Client(env *program.Env) (*apiclient.Client, error) {
	base := cmp.Or(f.APIBase, variableBase())
	site := siteclient.Flags{APIBase: base, APIKey: f.APIKey, APIKeyFile: os.Getenv("AURORAMESH_API_KEY_FILE")}
	return site.Client(env)
}

// variableBase returns the address of the site in the variables, or an empty text.
func variableBase() string { return cmp.Or(os.Getenv("AURORAMESH_API_BASE"), os.Getenv("AURORA_API")) }

// environ returns the variables that name the database. If a variable has the address of a site, the user may mean
// another site than the one on this machine, so its directory counts only if it is named.
func environ() (map[string]string, error) {
	if variableBase() != "" && os.Getenv(sitedir.Variable) == "" {
		return sitedir.OwnVariables(), nil
	}
	return sitedir.Environ()
}

// errRemote is the result of [Flags.local] if the flags select the API of a site.
var errRemote = errors.New("the flags select the API of a site")

// local returns nil if a command that only reads can use the database in DATABASE_URL, and otherwise the reason why it
// must ask the API of the site.
func (f Flags) local() error {
	if f.APIBase != "" {
		return errRemote
	}
	if os.Getenv("DATABASE_URL") != "" || os.Getenv("DATABASE_URL"+settings.FileSuffix) != "" {
		return nil
	}
	all, err := environ()
	if err != nil {
		return err
	}
	s, err := settings.Load(all)
	if err != nil {
		return nil // the function With reports invalid settings
	}
	return store.CheckExists(s.DatabaseURL)
}

// Read calls local with the database if the command can use it, and otherwise remote with a client for the site. If no
// site answers and the user has not selected one, the error says why the database cannot be used.
func Read[T any](ctx context.Context, env *program.Env, f Flags, local func(*store.Store) (T, error),
	remote func(*apiclient.Client) (T, error)) (found T, err error) {
	notLocal := f.local()
	if notLocal == nil {
		return WithResult(ctx, local)
	}
	client, err := f.Client(env)
	if err != nil {
		return found, err
	}
	found, err = remote(client)
	if fault.Is(err, fault.Unavailable) && !errors.Is(notLocal, errRemote) {
		return found, fmt.Errorf("%w; no site answers at %s either", notLocal, client.Base())
	}
	return found, err
}
