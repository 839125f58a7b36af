package doctor

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/settings"
	"github.com/auroramesh/auroramesh/shared/subject"
	"github.com/auroramesh/auroramesh/shared/vitals"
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
	url := settings.Redact(p.Settings.NATSURL)
	switch {
	case errors.Is(err, nats.ErrAuthorization), errors.Is(err, nats.ErrAuthExpired):
		return found("the NATS server at "+url+" rejects the credentials: "+settings.Redact(err.Error()),
			"Set valid credentials in NATS_CREDS or NATS_NKEY, or a user and password in NATS_URL.")
	case err != nil && strings.Contains(err.Error(), "x509: "): // the error of nats.go has no type for this
		return found("the certificate of the NATS server at "+url+" is not valid: "+settings.Redact(err.Error()),
			"Load the settings of the site first: set -a; . site.env; set +a. NATS_CA must name its certificate authority.")
	case err != nil:
		return found("no NATS server answers at "+url+": "+settings.Redact(err.Error()),
			startServer(p.Settings))
	}
	p.bus = bus
	return nil
}

// startServer returns the solution text for a NATS server that does not answer. A site that uses TLS or an nkey has a
// directory from `auroramesh site`; otherwise it uses the development files.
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
	if deployed {
		dir = "the directory of the site"
		if file := cmp.Or(s.NATSCA, s.NATSNkey); file != "" {
			dir = filepath.Dir(file)
		}
	}
	return fmt.Sprintf(
		"Start its service, or run nats-server -c %s in %s. If it runs elsewhere, set NATS_URL to its address.",
		conf, dir)
}

// jetStream checks that JetStream answers and accepts writes.
func jetStream(ctx context.Context, p *probe) []Finding {
	return vital(vitals.JetStream(ctx, p.bus.JetStream(), p.bus.Site().ID))
}

// schedules checks that the NATS server starts the schedules of the functions.
func schedules(ctx context.Context, p *probe) []Finding {
	return vital(vitals.Schedules(ctx, p.bus.JetStream(), p.bus.Site().ID))
}

// vital returns a list with one finding that describes the problem, or nil if there is no problem.
func vital(problem *vitals.Problem) []Finding {
	if problem == nil {
		return nil
	}
	return found(problem.Cause, strings.ToUpper(problem.Solution[:1])+problem.Solution[1:]+".")
}

// domain checks that the NATS server has the JetStream domain of this site, and not for example that of a peer.
func domain(ctx context.Context, p *probe) []Finding {
	info, err := p.bus.JetStream().AccountInfo(ctx)
	if err != nil {
		return found("cannot read the JetStream domain: "+err.Error(), checkServerLog)
	}
	want := subject.Domain(p.bus.Site().ID)
	if info.Domain == want {
		return nil
	}
	return found(fmt.Sprintf("the NATS server has the JetStream domain %q, but this site needs %q", info.Domain, want),
		"Set domain: "+want+" in the jetstream block of this site's NATS server. Each site has its own domain.")
}

// gather sends a request that several services may answer. It returns the answers that arrive within 2 s, or 400 ms
// after the previous one.
func gather(ctx context.Context, nc *nats.Conn, subj string, payload []byte) ([]*nats.Msg, error) {
	inbox := nc.NewRespInbox()
	sub, err := nc.SubscribeSync(inbox)
	if err != nil {
		return nil, err
	}
	defer func() { _ = sub.Unsubscribe() }()
	if err := nc.PublishRequest(subj, inbox, payload); err != nil {
		return nil, err
	}
	var all []*nats.Msg
	for wait := 2 * time.Second; ctx.Err() == nil; wait = 400 * time.Millisecond {
		msg, err := sub.NextMsg(wait)
		if err != nil {
			break
		}
		if len(msg.Data) > 0 { // an empty message means that there are no responders
			all = append(all, msg)
		}
	}
	return all, nil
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
			continue
		case <-time.After(200 * time.Millisecond):
			// the errors arrived before the flush ended, but their handler is asynchronous
		}
		return missing
	}
}

// maxSkew is the accepted difference between two clocks. With a larger one, comparisons of times are wrong.
const maxSkew = 5 * time.Second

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
	if skew.Abs() <= maxSkew+ended.Sub(begun) {
		return nil
	}
	return found(fmt.Sprintf("the clock of this machine is %s that of the NATS server", formatSkew(skew)),
		"Set both clocks by NTP: schedules, ages and reconciliation depend on them.")
}

// formatSkew returns the difference between two clocks in words, such as "6s ahead of".
func formatSkew(d time.Duration) string {
	if d < 0 {
		return d.Abs().Round(time.Second/10).String() + " behind"
	}
	return d.Round(time.Second/10).String() + " ahead of"
}

// siteID checks that no two sites have the same ID. If functions with the same site ID run at several NATS servers,
// they belong to different sites. The check covers all sites that answer, not only the examined site.
func siteID(ctx context.Context, p *probe) []Finding {
	pongs, err := gather(ctx, p.bus.Conn(), "$SRV.PING", nil)
	if err != nil {
		return nil // the check functions reports it
	}
	site := string(p.bus.Site().ID)
	servers := map[string][]string{site: {function.ServerName(p.bus.Conn())}}
	for _, msg := range pongs {
		var pong micro.Ping
		if json.Unmarshal(msg.Data, &pong) != nil {
			continue
		}
		id, server := pong.Metadata["site"], pong.Metadata["server"]
		if id != "" && server != "" && !slices.Contains(servers[id], server) {
			servers[id] = append(servers[id], server)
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
