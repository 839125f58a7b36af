package setup

import (
	"fmt"
	"net/url"
	"slices"

	"golang.org/x/net/http/httpproxy"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/mesh/hubdial"
)

// proxies returns the value for [enrol.JoinOptions.Proxies]. HTTPS_PROXY is often set for other programs, so a direct
// connection is tried after it.
func (c JoinCommand) proxies(env *program.Env, hubs []string) ([]*url.URL, error) {
	if c.Proxy != "" {
		proxy, err := hubdial.ParseProxy("--proxy", c.Proxy)
		return []*url.URL{proxy}, err
	}
	config := httpproxy.FromEnvironment()
	if config.HTTPSProxy == "" {
		return nil, nil
	}
	proxy, err := hubdial.ParseProxy("HTTPS_PROXY", config.HTTPSProxy)
	if err != nil {
		fmt.Fprintf(env.Err, "warning: connecting without a proxy: %v\n", err)
		return nil, nil
	}
	if !slices.ContainsFunc(hubs, func(hub string) bool {
		chosen, err := config.ProxyFunc()(&url.URL{Scheme: "https", Host: hub}) // applies NO_PROXY
		return err == nil && chosen != nil
	}) {
		return nil, nil
	}
	return []*url.URL{proxy, nil}, nil
}

// printProxy names the proxy of the link, if it has one.
func printProxy(env *program.Env, dir enrol.Dir) {
	switch remote, err := dir.Remote(); {
	case err != nil:
		fmt.Fprintf(env.Err, "warning: %v\n", err)
	case remote.Proxy.URL != "":
		fmt.Fprintf(env.Out, "Its link uses the proxy %s.\n", remote.Proxy.URL)
	}
}

// acceptTLSFirst prepares the files of all hubs for a site that begins with TLS.
func acceptTLSFirst(env *program.Env, a *authority.Authority) error {
	for _, hub := range enrol.Hubs(a) {
		changed, err := enrol.AcceptTLSFirst(a, hub)
		if err != nil {
			return err
		}
		if changed != "" {
			fmt.Fprintf(env.Err, "Added handshake_first to %s. If %s runs from a copy of this directory, copy the file "+
				"there, and run `auroramesh authority apply`.\n", changed, hub)
		}
	}
	return nil
}
