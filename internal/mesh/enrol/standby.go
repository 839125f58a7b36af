package enrol

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/internal/mesh/roster"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// standbyListener replaces the start of the block leafnodes at a standby. The primary sends the permissions of all
// sites in one line of the protocol, which exceeds the default limit from about 80 sites on.
const standbyListener = `max_control_line: 262144 # standby
leafnodes {
  listen: %q # standby
  no_advertise: true # standby
  compression: { mode: s2_auto, rtt_thresholds: ["10ms", "1h"] } # standby
  tls { # standby
    cert_file: $AURORA_CERT_FILE, key_file: $AURORA_KEY_FILE, ca_file: $AURORA_CA_FILE # standby
    min_version: "1.3", verify_and_map: true, timeout: 5, handshake_first: "300ms" # standby
  } # standby
`

var (
	standbyLine    = regexp.MustCompile(`(?m)^.* # standby\r?\n`)
	standbyListen  = regexp.MustCompile(`listen: "(.*)" # standby`)
	leafnodesStart = regexp.MustCompile(`(?m)^leafnodes[ \t:=]*\{.*\n`)
)

// withListener returns the configuration of a leaf that accepts sites at an address, or none if the address is empty.
func withListener(leaf, listen string) string {
	leaf = standbyLine.ReplaceAllString(leaf, "")
	if listen == "" {
		return leaf
	}
	return leafnodesStart.ReplaceAllLiteralString(leaf, fmt.Sprintf(standbyListener, listen))
}

// StandbyListen returns the address at which the site is configured to accept others as the standby, or an empty text.
func (d Dir) StandbyListen() (string, error) {
	text, err := os.ReadFile(d.File(nats.LeafFile))
	if m := standbyListen.FindSubmatch(text); m != nil {
		return string(m[1]), nil
	}
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	return "", wrap(err, "reading the configuration of the NATS server")
}

// invite issues the certificate of an invitation. The standby stays the standby when it joins again.
func invite(a *authority.Authority, site federation.SiteID, l *Layout, lifetime time.Duration,
	now time.Time) (authority.Pair, error) {
	if s := a.Standby(); s.Site == site && site != "" && !l.Standby {
		l.Standby, l.StandbyPort = true, int(portOf(s.Address))
	}
	if l.Standby {
		return a.InviteStandby(site, l.Hosts, l.StandbyPort, now, lifetime, l.valid())
	}
	return a.Invite(site, l.Hosts, now, lifetime, l.valid())
}

// portOf returns the port in HOST:PORT, or 0.
func portOf(address string) uint16 {
	port, err := strconv.ParseUint(address[strings.LastIndexByte(address, ':')+1:], 10, 16)
	if err != nil {
		return 0
	}
	return uint16(port)
}

// listenerFor returns the address at which a site that joins with the token accepts others. It is empty unless the
// token is for a standby. given is the value of the flag.
func (d Dir) listenerFor(t Token, given string) (string, error) {
	var wrong fault.Fields
	switch {
	case given != "" && !t.Standby:
		wrong.Add("--leafnode-listen", given, "this flag only with the token of `auroramesh invite --standby`")
	case given != "" && !validListen(given, 1):
		wrong.Add("--leafnode-listen", given, "HOST:PORT, the port from 1 to 65535")
	case t.Standby:
		present, err := d.StandbyListen()
		return cmp.Or(given, present, defaultLeafnodeListen), err
	}
	return "", wrong.Err("the flags are not valid")
}

// standbyAccess returns the users of a site with a listener. Unless the roster names it as the standby, it accepts no
// other site.
func (d Dir) standbyAccess(site federation.SiteID, r roster.Roster, now time.Time) (nats.Access, error) {
	functions, err := publicKey(d.File(functionsKey))
	acc := nats.Access{Own: site, Nkeys: []string{functions}}
	if r.Standby.Site != site {
		return acc, err
	}
	acc.Standby = site
	for _, id := range slices.Sorted(maps.Keys(r.Sites)) {
		if peer := federation.SiteID(id); peer != site {
			acc.Peers = append(acc.Peers, nats.Peer{Site: peer, Users: r.Users(peer, now)})
		}
	}
	return acc, err
}

// checkListener returns an error if the server of a standby does not accept leafnodes.
func checkListener(ctx context.Context, nc system) error {
	var vars struct {
		Leaf struct {
			Port int `json:"port"`
		} `json:"leaf"`
	}
	if err := request(ctx, nc, "VARZ", nil, &vars); err != nil || vars.Leaf.Port != 0 {
		return wrap(err, "reading the state of the NATS server")
	}
	return fault.New(fault.Unavailable, "this site is the standby, but its NATS server accepts no sites: restart the site")
}

// grantFile records, in the directory of the authority, the [grant] with which the leafnodes of the primary are
// connected.
const grantFile = "standby-permissions"

// grant lists the standby and, after it, the sites whose permissions it has. It is empty without a standby. A leafnode
// keeps its permissions after a reload, so a change of the grant must reconnect it.
type grant []string

func grantOf(acc nats.Access) grant {
	if acc.Standby == "" {
		return nil
	}
	g := grant{string(acc.Standby)}
	for _, p := range acc.Peers {
		g = append(g, string(p.Site))
	}
	return g
}

func readGrant(a *authority.Authority) (grant, error) {
	text, err := os.ReadFile(filepath.Join(a.Dir(), grantFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return strings.Fields(string(text)), wrap(err, "reading the permissions of the standby")
}

func (g grant) write(a *authority.Authority) error {
	return authority.Write(filepath.Join(a.Dir(), grantFile), []byte(strings.Join(g, "\n")), 0o600)
}

// affects reports whether the change from the grant old to g changes the permissions of a site. The first standby
// changes those of all sites, so that their own answers do not reach it.
func (g grant) affects(old grant, site federation.SiteID) bool {
	if site == "" || slices.Equal(g, old) {
		return false
	}
	return len(old) == 0 || string(site) == old[0] || string(site) == first(g, "")
}

// onlyAdds reports whether g differs from the grant old only by further sites.
func (g grant) onlyAdds(old grant) bool {
	return len(old) > 0 && len(g) > len(old) && g[0] == old[0] &&
		!slices.ContainsFunc(old, func(site string) bool { return !slices.Contains(g, site) })
}
