package people

import (
	"fmt"
	"strings"

	"github.com/auroramesh/auroramesh/app/sitedir"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/apiclient"
)

// printLink prints only the link to standard output, so that a script can send it.
func (f personFlags) printLink(env *program.Env, link apiclient.AccountLink) error {
	base := strings.TrimSuffix(f.APIBase, "/")
	if base == "" {
		s, err := sitedir.Settings()
		if err != nil {
			return err
		}
		if base = sitedir.ConsoleURL(s); !access.Mode(s.HTTPAuth).HasSignIn() {
			fmt.Fprintln(env.Err, "warning: the link does not work while the site runs with HTTP_AUTH="+s.HTTPAuth)
		}
	}
	fmt.Fprintf(env.Err, "Give this link only to %s. It works once, until %s.\n"+
		"If browsers reach the console at another address, use that one in the link.\n",
		output.Plain(link.Name), output.Stamp(link.LinkExpiresAt))
	return env.Println(base + output.Plain(link.Path))
}
