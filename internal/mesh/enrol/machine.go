package enrol

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	natsgo "github.com/nats-io/nats.go"

	"github.com/auroramesh/auroramesh/internal/mesh/machines"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// Member keeps the files and the NATS server of one machine in step with the other machines of its site.
type Member struct {
	dir    Dir
	site   Site
	nc     system
	loaded parts // the versions that the server uses
	// minorityRounds is the number of successive exchanges without a majority.
	minorityRounds int
}

// OpenMember answers the other machines until the member is closed. report returns the fields that only the caller
// knows.
func (d Dir) OpenMember(ctx context.Context, log *slog.Logger, report func() Report) (m *Member, err error) {
	m = &Member{dir: d}
	if m.site, err = d.Read(); err != nil {
		return nil, err
	}
	if m.loaded, _, err = d.updateParts(); err != nil {
		return nil, err
	}
	if m.nc, err = connectSystem(string(d), string(m.site.ID), ""); err != nil {
		return nil, err
	}
	// The queue gives one answer per machine.
	_, err = m.nc.QueueSubscribe(subject.MachineParts, m.nc.id, func(msg *natsgo.Msg) {
		answer, err := json.Marshal(m.answer(ctx, report(), msg.Data))
		if err = errors.Join(err, msg.Respond(answer)); err != nil && ctx.Err() == nil {
			log.WarnContext(ctx, "failed to answer another machine", "error", err)
		}
	})
	if err == nil && m.nc.name != m.site.Server {
		err = fmt.Errorf("the NATS server %s of this machine does not answer", m.site.Server)
	}
	if err != nil {
		m.Close()
	}
	return m, err
}

// Close ends the answers.
func (m *Member) Close() { m.nc.Close() }

func (m *Member) answer(ctx context.Context, r Report, request []byte) Report {
	r.Server, r.Mesh, r.HasAuthority = m.nc.name, m.site.Mesh, m.dir.Authority() != ""
	var offer, own parts
	err := json.Unmarshal(request, &offer)
	if err == nil {
		own, _, err = m.dir.updateParts(offer)
	}
	if err == nil {
		r.Cut, err = m.load(ctx, own)
	}
	if r.Parts, _ = own.forMachines(offer); err != nil {
		r.Error = err.Error()
	}
	return r
}

// load reloads the server if a part has changed, and disconnects the sites that the primary no longer accepts.
func (m *Member) load(ctx context.Context, own parts) (cut []string, err error) {
	if maps.EqualFunc(own, m.loaded, func(a, b part) bool { return a.Hash == b.Hash }) {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	err = wrap(request(ctx, m.nc, "RELOAD", nil, nil), "reloading the NATS server")
	if sites := own[sitesPart+" "+m.site.Mesh].Content; err == nil && sites != nil {
		cut, err = disconnect(ctx, m.nc, func(user string) bool {
			return user != "" && !strings.Contains(*sites, strconv.Quote(user))
		})
	}
	if err == nil {
		m.loaded = own
	}
	return cut, err
}

// Exchange exchanges the changes with the other machines. It must not be called concurrently.
func (m *Member) Exchange(ctx context.Context) (Exchanged, error) {
	c, errCluster := m.dir.Cluster()
	x, err := m.dir.exchange(ctx, m.nc, m.site.ID)
	if err := errors.Join(errCluster, err); err != nil {
		return x, err
	}
	if m.minorityRounds++; len(x.servers) >= machines.Majority(c.Size()) {
		m.minorityRounds = 0
	}
	switch own, _ := x.reportOf(m.nc.name); {
	case own.Error != "":
		err = errors.New(own.Error)
	case m.minorityRounds == 2: // its sites dial the next machine, and return for good if there is no better one
		_, err = disconnect(ctx, m.nc, func(user string) bool { return user != "" })
	case c.IsManaged() && len(x.Missing) == 0:
		err = m.removeReplaced(ctx, x.servers)
	}
	return x, err
}

// removeReplaced lets the leader of JetStream remove the servers of replaced machines, once it has all present ones.
func (m *Member) removeReplaced(ctx context.Context, present []system) error {
	var info server.JSInfo
	if err := request(ctx, m.nc, "JSZ", nil, &info); err != nil || info.Meta == nil || info.Meta.Leader != m.nc.name {
		return wrap(err, "listing the servers of JetStream")
	}
	former := slices.DeleteFunc(slices.Clone(info.Meta.Replicas), func(p *server.PeerInfo) bool {
		return slices.ContainsFunc(present, func(s system) bool { return s.name == p.Name })
	})
	if len(former) == 0 || len(info.Meta.Replicas)-len(former) < len(present)-1 {
		return nil
	}
	return wrap(machines.RemovePeer(ctx, m.nc.Conn, former[0].Peer), "removing a replaced machine")
}
