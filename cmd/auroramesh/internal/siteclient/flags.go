// Package siteclient connects a command to the API of a site. It contains the flags that select the site, the saved
// sites, and the code for paged lists, file transfers and outages.
package siteclient

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/app/sitedir"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/internal/kit/badfield"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/apiclient"
)

// Flags select the site to which a command sends requests.
type Flags struct {
	APIBase    string        `name:"api-base" env:"AURORAMESH_API_BASE,AURORA_API" placeholder:"URL" help:"Address of the site (${env}, or its older name AURORA_API). Default: the site on this machine, or http://localhost:8000."`
	APIKey     string        `name:"api-key" env:"AURORAMESH_API_KEY" placeholder:"KEY" help:"API key, unless you can read the directory of the site (${env}). Other users of this machine can see a flag, but not a variable or a file."`
	APIKeyFile string        `name:"api-key-file" env:"AURORAMESH_API_KEY_FILE" placeholder:"FILE" help:"File with the API key (${env})."`
	Context    string        `name:"context" env:"AURORAMESH_CONTEXT" placeholder:"NAME" predict:"context" help:"Site that was saved with auroramesh context add (${env})."`
	As         string        `name:"as" env:"AURORAMESH_AS" placeholder:"NAME" help:"Your name in timelines, if you use no API key (${env}; default: your user name)."`
	Timeout    time.Duration `name:"timeout" default:"30s" placeholder:"TIME" help:"${timeout_help=Time limit for each request} (default ${default})."`
}

// Client returns a client for the API of the site.
func (s Flags) Client(env *program.Env, opts ...apiclient.Option) (*apiclient.Client, error) {
	if s.Timeout < 0 {
		return nil, badfield.Error("the flags are not valid", "timeout", s.Timeout.String(), "a duration such as 10s")
	}
	to, err := s.target()
	if err != nil {
		return nil, err
	}
	// The API may answer although its directory cannot be read, so that is an error only if the user has named it.
	local, err := sitedir.FindAPI()
	if err != nil && to.url == "" && os.Getenv(sitedir.Variable) != "" {
		return nil, err
	}
	to.url = cmp.Or(to.url, local.URL, apiclient.DefaultBase)
	if local.Roots != nil {
		opts = append(opts, apiclient.RootCAs(local.Roots))
	}
	if to.key == "" && local.IsAt(to.url) {
		// Without the key of the site, a user can still send records. For all else, the site names the remedy.
		if asOwner, err := local.AsOwner(); err == nil {
			opts = append(opts, asOwner)
		}
	}
	if s.Timeout > 0 {
		opts = append(opts, apiclient.Timeout(s.Timeout))
	}
	standard := []apiclient.Option{apiclient.UserAgent("auroramesh/" + env.Version), apiclient.APIKey(to.key),
		apiclient.Person(s.name()), reportRetry(env.Err, time.Now()),
		apiclient.OnWait(func() func() { return output.NewProgress(env.Err, "waiting for the site").BeginWait() })}
	return apiclient.New(to.url, append(standard, opts...)...)
}

// ProvideClient lets Kong pass the client to the method Run of a command that embeds the flags.
func (s Flags) ProvideClient(env *program.Env) (*apiclient.Client, error) { return s.Client(env) }

// reportRetry returns an option that prints the reason of the first retry, so that a command does not wait silently. It
// prints nothing during the first two seconds after start.
func reportRetry(w io.Writer, start time.Time) apiclient.Option {
	var once sync.Once
	return apiclient.OnRetry(func(r apiclient.Retry) {
		if time.Since(start) > 2*time.Second {
			once.Do(func() { fmt.Fprintf(w, "auroramesh: %s; trying again\n", output.Plain(r.Err.Error())) })
		}
	})
}

// name returns the name that the user has without an API key. It is empty if it is unknown.
func (s Flags) name() string { return cmp.Or(s.As, sitedir.UserName(sitedir.OwnVariables())) }

// OwnName returns the name under which the site knows the user.
func (s Flags) OwnName(ctx context.Context, client *apiclient.Client) (string, error) {
	me, err := client.Me(ctx)
	if err != nil {
		return "", err
	}
	if me.Kind == access.KindLocal {
		return s.name(), nil
	}
	return me.Name, nil
}
