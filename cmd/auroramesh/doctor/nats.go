package doctor

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	natsconf "github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/kit/redact"
	"github.com/auroramesh/auroramesh/internal/mesh/discovery"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/mesh/health"
	"github.com/auroramesh/auroramesh/internal/mesh/vitals"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

const checkServerLog = "Check the log of the NATS server."

// connect opens the connection that the other checks use.
func connect(ctx context.Context, p *probe) []Finding {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	opts := append(slices.Clone(p.NATS), nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) {
		select {
		case p.natsErrors <- err:
		default: // the first errors are enough
		}
	}), nats.PermissionErrOnSubscribe(true))
	bus, err := function.Connect(ctx, p.Settings.Identity(p.Version), "doctor", p.Settings.NATSURL,
		slog.New(slog.DiscardHandler), opts...)
	url := redact.Secrets(p.Settings.NATSURL)
	switch {
	case errors.Is(err, nats.ErrAuthorization), errors.Is(err, nats.ErrAuthExpired):
		return found("the NATS server at "+url+" rejects the credentials: "+redact.Secrets(err.Error()),
			"Set valid credentials in NATS_CREDS or NATS_NKEY, or a user and password in NATS_URL.")
	case err != nil && strings.Contains(err.Error(), "x509: certificate has expired or is not yet valid"):
		return found("the certificate of the NATS server at "+url+" is not valid: "+redact.Secrets(err.Error()),
			"Check the clock of this machine. If it is right, replace the certificate: see the checks certificates and hubs.")
	case err != nil && strings.Contains(err.Error(), "signed by unknown authority") && p.Settings.Dir != "":
		return found("the NATS server at "+url+" has another authority than the directory of the site",
			"After auroramesh promote or join, restart the site. Otherwise, check whether another site uses this port.")
	case err != nil && strings.Contains(err.Error(), "x509: "): // the error of nats.go has no type for this
		return found("the certificate of the NATS server at "+url+" is not valid: "+redact.Secrets(err.Error()),
			"Load the settings of the site first: set -a; . site.env; set +a. NATS_CA must name its certificate authority.")
	case err != nil:
		return found("no NATS server answers at "+url+": "+redact.Secrets(err.Error()),
			startServer(p.Settings))
	}
	p.bus = bus
	if old := vitals.ServerVersion(bus.Conn().ConnectedServerVersion()); old != nil {
		return found(old.Cause, "To run a site, "+old.Solution+".")
	}
	return nil
}

// startServer returns the solution text for a NATS server that does not answer. A site that uses TLS or an nkey has a
// directory from `auroramesh authority`; otherwise it uses the development files.
func startServer(s settings.Settings) string {
	conf, dir := "dev-leaf.conf", "infra/nats"
	deployed := s.NATSCA != "" || s.NATSNkey != "" || strings.HasPrefix(s.NATSURL, "tls://")
	switch primary := s.SiteTier == string(federation.Primary); {
	case deployed && primary:
		conf = "nats-server.conf"
	case deployed:
		conf = "nats-leaf.conf"
	case primary:
		conf = "dev-hub.conf"
	}
	start := "Start its service, or run"
	if deployed {
		start = "Start the site with auroramesh serve or as a service. For a separate NATS server, run"
		dir = "the directory of the site"
		if file := cmp.Or(s.NATSCA, s.NATSNkey); file != "" {
			dir = filepath.Dir(file)
		}
	}
	return fmt.Sprintf("%s nats-server -c %s in %s. If it runs elsewhere, set NATS_URL to its address.", start, conf, dir)
}

// permissions checks the permissions for the subjects that every function needs. It subscribes and publishes to these
// subjects, and the server reports missing permissions asynchronously.
func permissions(_ context.Context, p *probe) []Finding {
	site, nc := p.bus.Site().ID, p.bus.Conn()
	own := subject.Function(site, "doctor", "check")
	for _, subj := range []string{own, subject.Events(site), subject.AllHealth, subject.Echo(site)} {
		if _, err := nc.SubscribeSync(subj); err != nil { // the subscription ends with the connection
			return found("cannot subscribe to "+subj+": "+err.Error(), checkServerLog)
		}
	}
	for _, subj := range []string{own, subject.Nudge(site, "doctor"), "$SRV.PING.doctor", "$JS.API.INFO"} {
		if err := nc.Publish(subj, nil); err != nil {
			return found("cannot publish to "+subj+": "+err.Error(), checkServerLog)
		}
	}
	if err := nc.FlushTimeout(3 * time.Second); err != nil {
		return found("the NATS server does not answer: "+err.Error(), checkServerLog)
	}
	var missing []Finding
	for {
		select {
		case err := <-p.natsErrors:
			if errors.Is(err, nats.ErrPermissionViolation) {
				missing = append(missing, Finding{
					"the functions lack a permission: " + strings.TrimPrefix(err.Error(), "nats: "),
					"In the account of the site, give the user of the functions the permissions in infra/nats, or no restrictions.",
				})
			}
		case <-time.After(200 * time.Millisecond):
			// the errors arrived before the flush ended, but their handler is asynchronous
			return missing
		}
	}
}

// clock compares the clock of this machine with that of the NATS server.
func clock(ctx context.Context, p *probe) []Finding {
	begun := p.Now()
	msg, err := p.bus.Conn().RequestWithContext(ctx, "$JS.API.STREAM.INFO."+subject.EventStream(p.bus.Site().ID), nil)
	ended := p.Now()
	if err != nil {
		return nil // the check jetstream reports it
	}
	var answer struct {
		At time.Time `json:"ts"`
	}
	if json.Unmarshal(msg.Data, &answer) != nil || answer.At.IsZero() {
		return nil // the stream does not exist yet
	}
	skew := begun.Add(ended.Sub(begun) / 2).Sub(answer.At)
	if skew.Abs() <= health.MaxSkew+ended.Sub(begun) {
		return nil
	}
	return found(fmt.Sprintf("the clock of this machine is %s that of the NATS server", health.FormatSkew(skew)),
		"Set both clocks by NTP: schedules, ages and reconciliation depend on them.")
}

// localDiscovery checks that discovery stays within a site that has own functions. Otherwise, a peer can choose the
// subject on which such a function answers a discovery request.
func localDiscovery(_ context.Context, p *probe) []Finding {
	dir := enrol.Dir(p.Settings.Dir)
	if dir == "" {
		return nil
	}
	const solution = "Check the files of the site, and the permission to read them."
	users, err := os.ReadFile(dir.File(natsconf.AccessFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return found("cannot read the users of the NATS server: "+err.Error(), solution)
	}
	if len(natsconf.ReadLocal(string(users)).Functions) == 0 {
		return nil
	}
	site, err := dir.Read()
	crosses := false
	if err == nil {
		crosses, err = dir.DiscoveryCrosses(site)
	}
	switch {
	case err != nil:
		return found("cannot read the files of the NATS server: "+err.Error(), solution)
	case crosses:
		return found("other sites can discover the own functions of this site and direct their answers",
			"Run auroramesh config local-discovery, and restart the site.")
	}
	return nil
}

// siteID checks that no two sites have the same ID. If functions with the same site ID run at several NATS servers,
// they belong to different sites. Each server of a site answers an echo, so the check also covers the known peers.
func siteID(ctx context.Context, p *probe) []Finding {
	sites := []federation.SiteID{p.bus.Site().ID}
	if p.passed["migrations"] {
		peers, err := p.store.Peers(ctx, sites[0])
		if err != nil {
			return unreadable("the peers", err)
		}
		sites = append(sites, peers...)
	}
	var subjects []string
	for _, id := range sites {
		subjects = append(subjects, subject.Echo(id))
	}
	answers, err := discovery.Gather(ctx, p.bus.Conn(), subjects...)
	if err != nil {
		return nil // the check functions reports it
	}
	site := string(sites[0])
	servers := map[string][]string{site: {function.ServerName(p.bus.Conn())}}
	add := func(id, server string) {
		if id != "" && server != "" && !slices.Contains(servers[id], server) {
			servers[id] = append(servers[id], server)
		}
	}
	for _, id := range sites {
		for _, data := range answers[subject.Echo(id)] {
			var echo federation.EchoReply
			if json.Unmarshal(data, &echo) == nil {
				add(string(id), echo.Server)
			}
		}
	}
	var findings []Finding
	for _, id := range slices.Sorted(maps.Keys(servers)) {
		all := servers[id]
		if len(all) == 1 {
			continue
		}
		problem := fmt.Sprintf("functions of a site %s also run at the NATS server %s, but this site uses %s",
			id, list(slices.Sorted(slices.Values(all[1:]))), all[0])
		if id != site {
			problem = fmt.Sprintf("functions of a site %s run at the NATS servers %s", id,
				list(slices.Sorted(slices.Values(all))))
		}
		findings = append(findings, Finding{problem,
			"Two sites have the same ID. Change FEDERATION_SITE_ID of one, and the JetStream domain of its NATS server."})
	}
	return findings
}
