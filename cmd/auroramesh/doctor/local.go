package doctor

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/certificate"
)

// certificates checks the expiry of all certificates in the settings and of the certificate of the NATS server.
func certificates(_ context.Context, p *probe) []Finding {
	var findings []Finding
	for _, e := range p.Settings.Effective() {
		if !strings.HasSuffix(e.Name, "_CERT_FILE") && e.Name != "CERTIFICATE_FILES" && e.Name != "NATS_CA" {
			continue
		}
		for _, path := range certificate.Split(e.Value) {
			findings = append(findings, certificateFile(e.Name, path, p.Now())...)
		}
	}
	if p.bus != nil {
		if state, err := p.bus.Conn().TLSConnectionState(); err == nil && len(state.PeerCertificates) > 0 {
			findings = append(findings, expiry("the certificate of the NATS server",
				state.PeerCertificates[0].NotAfter, p.Now())...)
		}
	}
	return findings
}

// certificateFile checks the expiry of the first certificate in a file.
func certificateFile(setting, path string, now time.Time) []Finding {
	const solution = "Put a certificate in PEM format there."
	data, err := os.ReadFile(path)
	if err != nil {
		return found(fmt.Sprintf("cannot read the certificate of %s: %v", setting, err),
			"Put the file there, and make it readable for the user of the functions.")
	}
	for block, rest := pem.Decode(data); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return found(fmt.Sprintf("%s in %s is not a valid certificate: %v", setting, path, err), solution)
		}
		return expiry(path, c.NotAfter, now)
	}
	return found(fmt.Sprintf("%s has no certificate in %s", setting, path), solution)
}

// expiry returns a finding if a certificate has expired or will expire soon.
func expiry(what string, end, now time.Time) []Finding {
	const solution = "Renew it. A certificate of auroramesh is renewed automatically while the site is linked to a " +
		"primary that has the key of the authority. If it has expired, run auroramesh invite SITE_ID --again at the " +
		"primary, and join again. For a site of auroramesh authority enrol, auroramesh authority rotate also works."
	switch left := end.Sub(now); {
	case left <= 0:
		return found(fmt.Sprintf("%s expired on %s", what, end.UTC().Format(time.DateOnly)), solution)
	case left < certificate.Warn:
		return found(fmt.Sprintf("%s expires in %d days, on %s", what, int(left.Hours()/24), end.UTC().Format(time.DateOnly)),
			solution)
	}
	return nil
}

// ports checks that no other program uses the ports of this site.
func ports(ctx context.Context, p *probe) []Finding {
	var findings []Finding
	for _, port := range []struct{ setting, address string }{
		{"HTTP_LISTEN", p.Settings.HTTPListen}, {"METRICS_LISTEN", p.Settings.MetricsListen},
	} {
		if port.address == "" {
			continue
		}
		l, err := net.Listen("tcp", port.address)
		if err == nil {
			l.Close()
			continue // free, because the functions do not run
		}
		switch isOwn, isSlow := isAuroramesh(ctx, port.address); {
		case isSlow:
			findings = append(findings, Finding{
				fmt.Sprintf("%s is unchecked: the program at %s has not answered in time", port.setting, port.address),
				"Repeat the command. ss -ltnp shows the program."})
		case !isOwn:
			findings = append(findings, Finding{
				fmt.Sprintf("%s: another program uses %s (%v)", port.setting, port.address, err),
				"Stop the program that listens there (ss -ltnp shows it), or set " + port.setting + " to another port."})
		}
	}
	return findings
}

// isAuroramesh reports whether a process of auroramesh answers at a listen address.
func isAuroramesh(ctx context.Context, address string) (isOwn, isSlow bool) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout/3)
	defer cancel()
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return false, false
	}
	if ip := net.ParseIP(host); host == "" || ip != nil && ip.IsUnspecified() {
		host = "127.0.0.1"
	}
	url := "://" + net.JoinHostPort(host, port) + "/metrics"
	isOwn = servesMetrics(ctx, "http"+url) || servesMetrics(ctx, "https"+url)
	return isOwn, !isOwn && ctx.Err() != nil
}

// servesMetrics reports whether a URL has metrics of auroramesh or requires an API key.
func servesMetrics(ctx context.Context, url string) bool {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return false
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		var unknown x509.UnknownAuthorityError // probably the certificate of the gateway
		return errors.As(err, &unknown)
	}
	defer res.Body.Close()
	body, err := io.ReadAll(io.LimitReader(res.Body, 4<<20))
	needsKey := res.StatusCode == http.StatusUnauthorized && res.Header.Get("WWW-Authenticate") != ""
	return err == nil && (needsKey || strings.Contains(string(body), "aurora_"))
}
