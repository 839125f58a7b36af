package people

import (
	"fmt"
	"net"
	"strings"

	"github.com/auroramesh/auroramesh/app/sitedir"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/settings"
)

// printLink prints only the link to standard output, so that a script can send it.
func (f personFlags) printLink(env *program.Env, link apiclient.AccountLink) error {
	base := strings.TrimSuffix(f.APIBase, "/")
	if base == "" {
		s, err := sitedir.Settings()
		if err != nil {
			return err
		}
		if base = consoleURL(s); access.Mode(s.HTTPAuth) != access.Required {
			fmt.Fprintln(env.Err, "warning: the link works only while the site runs with HTTP_AUTH=required")
		}
	}
	fmt.Fprintf(env.Err, "Give this link only to %s. It works once, until %s.\n"+
		"If browsers reach the console at another address, use that one in the link.\n",
		output.Plain(link.Name), output.Stamp(link.LinkExpiresAt))
	return env.Println(base + output.Plain(link.Path))
}

// consoleURL returns the address of the console for other machines, as far as its certificate tells.
func consoleURL(s settings.Settings) string {
	host, port, err := net.SplitHostPort(s.HTTPListen)
	cert, errCert := enrol.ReadCertificate(s.HTTPCert)
	if err == nil && errCert == nil && (host == "" || net.ParseIP(host).IsUnspecified()) {
		for _, name := range cert.DNSNames {
			if name != "localhost" && !strings.HasPrefix(name, "*") {
				return "https://" + net.JoinHostPort(name, port)
			}
		}
	}
	return sitedir.URL(s, s.HTTPListen)
}
