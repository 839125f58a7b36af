package meshtest

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/testkit/migrated"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Options describe a mesh.
type Options struct {
	// Sites is the number of sites that run. The first one is the primary. Default: one per name, or two.
	Sites int
	// Names replaces the names Site A, Site B, … The ID of a site is its name in lower case, with hyphens for spaces.
	Names []string
	// Standby makes the second site the standby.
	Standby bool
	// Settings are variables for all sites, as NAME=VALUE.
	Settings []string
	// Prepare may change site number i before each start, and before its directory exists. It may be nil.
	Prepare func(i int, s *Site)
	// Hub returns the address to which the line of site number i leads, instead of the primary. It may be nil.
	Hub func(i int, s, primary *Site) string
}

// Mesh is a primary and the sites that have joined it. Each of these connects through its [Site.Line].
type Mesh struct {
	// Options may change between two starts.
	Options Options
	// Sites has the sites of the last start.
	Sites []*Site
	// StandbyLine carries all connections to the standby. It is nil without one.
	StandbyLine *linkproxy.Proxy

	t       testing.TB
	created []*Site
	baseEnv map[*Site][]string
}

// New returns a mesh whose directories and addresses last until the test ends. No site runs yet.
func New(t testing.TB, o Options) *Mesh {
	return &Mesh{t: t, Options: o, baseEnv: map[*Site][]string{}}
}

// SiteID returns the default ID of site number i: site-a, site-b, …
func SiteID(i int) federation.SiteID { return idOf(Options{}.name(i)) }

func idOf(name string) federation.SiteID {
	return federation.SiteID(strings.ReplaceAll(strings.ToLower(name), " ", "-"))
}

func (o Options) name(i int) string {
	if i < len(o.Names) {
		return o.Names[i]
	}
	return fmt.Sprintf("Site %c", 'A'+i)
}

// Start runs the sites until t ends, which may be a subtest. A site that is new joins the mesh first. A later call
// starts the sites again with their data.
func (m *Mesh) Start(t testing.TB) {
	t.Helper()
	m.Sites = nil
	for i := range cmp.Or(m.Options.Sites, len(m.Options.Names), 2) {
		s := m.Prepare(t, i)
		if s.Line != nil {
			s.Line.Set(linkproxy.Pass)
		}
		s.Serve()
		m.Sites = append(m.Sites, s)
	}
}

// Prepare returns site number i with the present options, and does not start it. If it is the first site without a
// directory, it creates the mesh, or joins the running primary.
func (m *Mesh) Prepare(t testing.TB, i int) *Site {
	t.Helper()
	isNew := i == len(m.created)
	if isNew {
		s := NewSite(m.t, idOf(m.Options.name(i)))
		m.created = append(m.created, s)
		m.baseEnv[s] = s.Env
	}
	s := m.created[i]
	s.t = t
	s.Env = slices.Concat(m.baseEnv[s], []string{"FEDERATION_SITE_NAME=" + m.Options.name(i)}, m.Options.Settings)
	if m.Options.Prepare != nil {
		m.Options.Prepare(i, s)
	}
	if isNew {
		m.create(i, s)
	}
	return s
}

// create creates the directory of site number i.
func (m *Mesh) create(i int, s *Site) {
	s.t.Helper()
	migrated.SQLite(s.t, filepath.Join(s.Dir, "auroramesh.db")) // quicker than the migrations
	if i == 0 {
		s.Init()
		return
	}
	primary := m.created[0]
	hub := primary.LeafnodeAddress
	if m.Options.Hub != nil {
		hub = m.Options.Hub(i, s, primary)
	}
	s.Line = natstest.LinkProxy(m.t, hub)
	flags := []string{"--hub", s.Line.Addr()}
	if i == 1 && m.Options.Standby {
		m.StandbyLine = natstest.LinkProxy(m.t, s.LeafnodeAddress)
		flags = append(flags, StandbyFlags(m.StandbyLine.Addr())...)
	}
	s.Join(primary, flags...)
}
