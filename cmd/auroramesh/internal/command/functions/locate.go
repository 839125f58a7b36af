package functions

import (
	"context"
	"net"
	"os"
	"strings"

	"github.com/auroramesh/auroramesh/app/sitedir"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/demofile"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/siteclient"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// location says where the site behind an API runs. At most one of its parts is set.
type location struct {
	// demoSite and demoURL are the ID and the NATS server of a site of the demo, which needs no credentials.
	demoSite, demoURL string
	// dir is the directory of a site on this machine.
	dir enrol.Dir
	// unknown is the reason why neither was found.
	unknown error
}

// locate finds the site to which a client sends its requests on this machine.
func locate(ctx context.Context, flags siteclient.Flags, client *apiclient.Client) location {
	if demo, err := demofile.Read(); err == nil {
		for id, variables := range demo.Sites {
			// The file of a demo that was killed may name the port of another site.
			if sitedir.IsSameHost(client.Base(), "http://"+variables["HTTP_LISTEN"]) && isListening(ctx, demo.Control) {
				return location{demoSite: id, demoURL: variables["NATS_URL"]}
			}
		}
	}
	dir, site, err := sitedir.Open()
	if err != nil {
		return location{unknown: err}
	}
	local, err := sitedir.FindAPI()
	switch {
	case err != nil:
		return location{unknown: err}
	case flags.APIBase == "" && flags.Context == "" && local.URL != "", local.IsAt(client.Base()):
		return location{dir: dir}
	case os.Getenv(sitedir.Variable) == "":
		return location{unknown: fault.New(fault.NotFound, "the site in %s does not have the address %s", dir, client.Base())}
	}
	mesh, err := client.Topology(ctx)
	if err == nil && mesh.SiteID != site.ID {
		err = fault.New(fault.Invalid, "%s contains %s, but %s answers at %s", dir, site.ID, mesh.SiteID, client.Base())
	}
	if err != nil {
		return location{unknown: err}
	}
	return location{dir: dir}
}

// isListening reports whether a server accepts connections at the address of an HTTP URL without a path.
func isListening(ctx context.Context, address string) bool {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", strings.TrimPrefix(address, "http://"))
	if err != nil {
		return false
	}
	conn.Close()
	return true
}

// commandLine returns a subcommand for the same site as that of this process, for the user to copy.
func commandLine(flags siteclient.Flags, args string) string {
	switch {
	case flags.APIBase != "":
		args += " --api-base " + flags.APIBase
	case flags.Context != "":
		args += " --context " + flags.Context
	}
	return sitedir.Command("functions " + args)
}
