package sitedir

import (
	"cmp"
	"crypto/x509"
	"net"
	"slices"

	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/shared/authority"
	"github.com/auroramesh/auroramesh/shared/settings"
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

// API returns the address of the API of the site on this machine, and the certificate authorities for it: those of the
// system and that of the mesh. The address is empty if no directory with a site can be read. roots is nil if the API
// does not use TLS.
func API() (url string, roots *x509.CertPool, err error) {
	s, err := Settings()
	if err != nil || s.Dir == "" {
		return "", nil, err
	}
	if s.HTTPCert != "" {
		ca, err := enrol.ReadCertificate(enrol.Dir(s.Dir).File(authority.CertFile))
		if err != nil {
			return "", nil, err
		}
		system, _ := x509.SystemCertPool() // a system without any is no reason to distrust the mesh
		roots = cmp.Or(system, x509.NewCertPool())
		roots.AddCert(ca)
	}
	return URL(s, s.HTTPListen), roots, nil
}
