package sitedir

import (
	"cmp"
	"crypto/x509"
	"net"
	"net/url"
	"os/user"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/identity"
)

// URL returns the address of the API and the console for a client on this machine. listen is the address at which the
// gateway listens.
func URL(s settings.Settings, listen string) string {
	host, port, err := net.SplitHostPort(listen)
	if err != nil {
		return ""
	}
	if ip := net.ParseIP(host); host == "" || host == "127.0.0.1" || ip.IsUnspecified() {
		host = "localhost"
	}
	if s.HTTPCert == "" {
		return "http://" + net.JoinHostPort(host, port)
	}
	if cert, err := enrol.ReadCertificate(s.HTTPCert); err == nil && cert.VerifyHostname(host) != nil {
		i := slices.IndexFunc(cert.DNSNames, func(name string) bool { return name != "localhost" && name[0] != '*' })
		if i >= 0 {
			host = cert.DNSNames[i]
		}
	}
	return "https://" + net.JoinHostPort(host, port)
}

// ConsoleURL returns the address of the console for other machines, as far as its certificate tells.
func ConsoleURL(s settings.Settings) string {
	host, port, err := net.SplitHostPort(s.HTTPListen)
	cert, errCert := enrol.ReadCertificate(s.HTTPCert)
	if err == nil && errCert == nil && (host == "" || net.ParseIP(host).IsUnspecified()) {
		for _, name := range cert.DNSNames {
			if name != "localhost" && !strings.HasPrefix(name, "*") {
				return "https://" + net.JoinHostPort(name, port)
			}
		}
	}
	return URL(s, s.HTTPListen)
}

// API is the API of the site on this machine. It is the zero value if no directory with a site can be read.
type API struct {
	URL string
	// Roots are the certificate authorities of the system and that of the mesh. It is nil if the API does not use TLS.
	Roots *x509.CertPool

	settings settings.Settings
}

// FindAPI returns the API of the site on this machine.
func FindAPI() (API, error) {
	s, err := Settings()
	if err != nil || s.Dir == "" {
		return API{}, err
	}
	api := API{URL: URL(s, s.HTTPListen), settings: s}
	if s.HTTPCert != "" {
		ca, err := enrol.ReadCertificate(enrol.Dir(s.Dir).File(authority.CertFile))
		if err != nil {
			return API{}, err
		}
		system, _ := x509.SystemCertPool() // a system without any is no reason to distrust the mesh
		api.Roots = cmp.Or(system, x509.NewCertPool())
		api.Roots.AddCert(ca)
	}
	return api, nil
}

// IsAt reports whether a URL is that of the API.
func (a API) IsAt(address string) bool {
	return a.URL != "" && (IsSameHost(a.URL, address) || IsSameHost(ConsoleURL(a.settings), address))
}

// IsSameHost reports whether two URLs have the same host and port. All names of loopback count as the same host.
func IsSameHost(a, b string) bool {
	x, errX := url.Parse(a)
	y, errY := url.Parse(b)
	return errX == nil && errY == nil && x.Port() == y.Port() &&
		(x.Host == y.Host || settings.Loopback(x.Host) && settings.Loopback(y.Host))
}

// AsOwner returns the option with which a client needs no API key. It fails if this user cannot read the key of the
// site.
func (a API) AsOwner() (apiclient.Option, error) {
	key, err := identity.Load(a.settings.IdentityDir)
	if err != nil {
		return nil, err
	}
	host, port, err := net.SplitHostPort(a.settings.HTTPListen)
	if err != nil {
		return nil, err
	}
	// Not localhost: another user could listen at the same port of ::1.
	if host == "" || host == "localhost" || net.ParseIP(host).IsUnspecified() {
		host = "127.0.0.1"
	}
	return apiclient.OnThisMachine(net.JoinHostPort(host, port), func() string { return key.OwnerToken(time.Now()) }), nil
}

// UserName returns the name of the user who has started a process with these variables, also through sudo. It is empty
// if it is unknown.
func UserName(variables map[string]string) string {
	if name := variables["SUDO_USER"]; name != "" {
		return name
	}
	u, err := user.Current()
	if err != nil {
		return ""
	}
	return u.Username
}
