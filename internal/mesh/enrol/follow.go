package enrol

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/nats-io/nats-server/v2/conf"

	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/internal/mesh/roster"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Plan contains the changes that make the files of a secondary site follow a roster.
type Plan struct {
	dir    Dir
	site   federation.SiteID
	roster roster.Roster
	// Has and Wants are the addresses of the hubs before and after the change.
	Has, Wants []string
	// LeavesPrimary is set if the site waits for its [Successor].
	LeavesPrimary bool
	// leafBefore and leaf are the configuration of the NATS server before and after the change.
	leafBefore, leaf string
	// access contains the users of a present or former standby. It is nil for other sites.
	access *nats.Access
}

// remoteURLs matches the line of a leaf with the addresses of its hubs. Its group is the indentation.
var remoteURLs = regexp.MustCompile(`(?m)^([ \t]*)urls[ \t:=]+\$AURORA_HUBS.*\n`)

// Plan returns the changes that a roster requires at a site that is not a hub. It dials a new address of the primary.
func (d Dir) Plan(ctx context.Context, site federation.SiteID, r roster.Roster, now time.Time) (p Plan, err error) {
	p = Plan{dir: d, site: site, roster: r}
	if p.Has, err = d.dialled(); err != nil {
		return p, err
	}
	switch next, err := d.Successor(); {
	case err != nil:
		return p, err
	case next != nil: // the old primary may be hostile
		p.Wants, p.LeavesPrimary = []string{next.Address}, true
	default:
		p.Wants = r.Addresses(site, p.Has, func(address string) bool { return p.isPrimaryAt(ctx, address) })
	}
	text, err := os.ReadFile(d.File(nats.LeafFile))
	if err != nil {
		return p, fmt.Errorf("reading the configuration of the NATS server: %w", err)
	}
	p.leafBefore, p.leaf = string(text), string(text)
	if p.Reconnects() { // only then can a reload change other settings of the link
		var ok bool
		if p.leaf, ok = nats.Confine(p.leaf, site); !ok || !remoteURLs.MatchString(p.leaf) {
			return p, fault.New(fault.Conflict, "the remote in %s must contain `urls: $AURORA_HUBS`, deny_exports and "+
				"deny_imports, so that the site can use the hubs %s", d.File(nats.LeafFile), strings.Join(p.Wants, ", "))
		}
		if r.Standby.Site != "" && !strings.Contains(p.leaf, "no_randomize") {
			p.leaf = remoteURLs.ReplaceAllString(p.leaf, "${0}${1}no_randomize: true\n")
		}
	}
	switch {
	case standbyListen.MatchString(p.leaf):
		acc, err := d.standbyAccess(site, r, now)
		p.access = &acc
		return p, err
	case r.Standby.Site == site:
		return p, fault.New(fault.Conflict, "this site is the standby, but %s lacks its listener: run "+
			"`auroramesh invite %s --again` at the primary, and join again", d.File(nats.LeafFile), site)
	}
	return p, nil
}

// dialled returns the addresses in AURORA_HUBS as HOST:PORT. A URL with another scheme than tls stays whole.
func (d Dir) dialled() ([]string, error) {
	settings, err := conf.ParseFile(d.File(nats.SiteFile))
	if err != nil {
		return nil, fmt.Errorf("reading the addresses of the hubs: %w", err)
	}
	list, isList := settings["AURORA_HUBS"].([]any)
	if !isList {
		list = []any{settings["AURORA_HUBS"]}
	}
	var all []string
	for _, v := range list {
		if url, ok := v.(string); ok {
			all = append(all, strings.TrimPrefix(url, "tls://"))
		}
	}
	return all, nil
}

func (p Plan) isPrimaryAt(ctx context.Context, address string) bool {
	return p.isAt(ctx, p.roster.Primary, address)
}

func (p Plan) isAt(ctx context.Context, site federation.SiteID, address string) bool {
	hub, err := p.dir.Probe(ctx, address)
	return err == nil && hub.Subject.CommonName == string(site)
}

// PrimaryAnswers reports whether the primary completes a handshake at one of the addresses of the site.
func (p Plan) PrimaryAnswers(ctx context.Context) bool {
	return slices.ContainsFunc(p.Wants, func(address string) bool {
		return !slices.Contains(p.roster.StandbyAddresses(), address) && p.isPrimaryAt(ctx, address)
	})
}

// MissesStandby reports whether another site is the standby, and does not complete a handshake.
func (p Plan) MissesStandby(ctx context.Context) bool {
	standby := p.roster.Standby
	return standby.Site != "" && standby.Site != p.site &&
		!slices.ContainsFunc(p.roster.StandbyAddresses(), func(a string) bool { return p.isAt(ctx, standby.Site, a) })
}

// Reconnects reports whether the addresses change, which closes the link of the site.
func (p Plan) Reconnects() bool { return !slices.Equal(p.Has, p.Wants) }

// DropsStandby reports whether the site still has the address of a removed standby.
func (p Plan) DropsStandby() bool {
	return slices.ContainsFunc(p.Has, func(a string) bool { return slices.Contains(p.roster.FormerStandbys, a) })
}

// Unreached returns a new address of the primary at which the site does not reach it, or an empty text.
func (p Plan) Unreached(ctx context.Context) string {
	for _, address := range p.Wants {
		if renamed := p.roster.Renamed(address); renamed != "" && !p.isPrimaryAt(ctx, renamed) {
			return renamed
		}
	}
	return ""
}

// hubsLine returns the line of site.conf with the addresses of the hubs.
func hubsLine(addresses []string) string {
	var urls []string
	for _, address := range addresses {
		if !strings.Contains(address, "://") {
			address = "tls://" + address
		}
		urls = append(urls, strconv.Quote(address))
	}
	return "AURORA_HUBS:            [" + strings.Join(urls, ", ") + "]"
}

// Steps describes the changes of the addresses for a person.
func (p Plan) Steps() string {
	steps := fmt.Sprintf("in %s, set %s", p.dir.File(nats.SiteFile),
		strings.Join(strings.Fields(hubsLine(p.Wants)), " "))
	after := ""
	for line := range strings.Lines(p.leaf) {
		switch line = strings.TrimSpace(line); {
		case strings.Contains(p.leafBefore, line):
			after = line
		case after != "":
			steps, after = steps+fmt.Sprintf("; in %s, after `%s`, add %s", nats.LeafFile, after, line), ""
		default:
			steps += ", " + line
		}
	}
	return steps
}

// write changes the files. It writes nothing that is up to date, so the directory may be read-only.
func (p Plan) write() error {
	applied, _, err := p.dir.readRoster()
	if err != nil {
		return err
	}
	if p.roster.Replaces(applied) && (p.Reconnects() || p.access != nil) {
		if err := p.dir.writeRoster(p.roster); err != nil {
			return err
		}
	}
	if p.access != nil {
		if _, err := p.dir.setAccess(p.access.Conf()); err != nil {
			return err
		}
	}
	if !p.Reconnects() {
		return nil
	}
	if err := authority.Write(p.dir.File(nats.LeafFile), []byte(p.leaf), 0o600); err != nil {
		return err
	}
	return p.dir.setHubs(p.Wants...)
}

func (d Dir) setHubs(addresses ...string) error {
	return d.mergeInto(nats.SiteFile, "", hubsLine(addresses), confVariable)
}

// Apply changes the files and lets the NATS server use them. A standby also disconnects the sites that it no longer
// accepts. With isRetry, the server reloads even if the files are up to date.
func (p Plan) Apply(ctx context.Context, isRetry bool) error {
	reloads := p.Reconnects() || isRetry
	if err := p.write(); err != nil || !reloads && p.access == nil {
		return err
	}
	nc, err := connectSystem(string(p.dir), string(p.site), "")
	if err != nil {
		return err
	}
	defer nc.Close()
	if p.roster.Standby.Site == p.site {
		if err := checkListener(ctx, nc); err != nil {
			return err
		}
	}
	if reloads || checkAccess(ctx, nc, *p.access, string(p.dir)) != nil {
		if err := request(ctx, nc, "RELOAD", nil, nil); err != nil || p.access == nil {
			return wrap(err, "reloading the NATS server")
		}
	}
	valid := usersOf(*p.access)
	// The link to the primary has no user.
	_, err = disconnect(ctx, nc, func(user string) bool { return authority.SiteOf(user) != "" && !valid[user] })
	return errors.Join(err, checkAccess(ctx, nc, *p.access, string(p.dir)))
}

// Disconnect closes a connection of the NATS server of the site.
func (d Dir) Disconnect(ctx context.Context, site federation.SiteID, id uint64) error {
	nc, err := connectSystem(string(d), string(site), "")
	if err != nil {
		return err
	}
	defer nc.Close()
	return wrap(kick(ctx, nc, id), "closing the link to the hub")
}

// followFirstRoster writes the roster that a site has got when it joined, with the listener of a standby.
func (d Dir) followFirstRoster(ctx context.Context, t Token, r roster.Roster, listen string, now time.Time) error {
	err := rewrite(d.File(nats.LeafFile), func(text string) string { return withListener(text, listen) })
	if err := errors.Join(err, d.writeRoster(r)); err != nil {
		return err
	}
	p, err := d.Plan(ctx, t.Site, r, now)
	if err != nil {
		return err
	}
	return p.write()
}

// prepareLeaf makes those changes in the configuration of a secondary site that need a restart: it confines the hub,
// and deletes the listener of a former standby. A directory that cannot be written stays as it is.
func (d Dir) prepareLeaf() error {
	s, err := d.Read()
	if err != nil || s.Hub || s.ID == "" {
		return err
	}
	r, _, err := d.readRoster()
	if err != nil {
		return err
	}
	err = rewrite(s.NATSFile, func(text string) string {
		if text, _ = nats.Confine(text, s.ID); r.ID != "" && r.Standby.Site != s.ID {
			return withListener(text, "")
		}
		return text
	})
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS) {
		return nil
	}
	return err
}
