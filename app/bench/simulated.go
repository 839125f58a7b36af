package bench

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/identity"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// simulatedSite is a NATS client that behaves like a site: it sends signed gossip, answers echoes, and answers pull
// requests like an empty alert stream.
type simulatedSite struct {
	id  federation.SiteID
	key *identity.Identity
	nc  *nats.Conn
}

func simulateSite(url string, id federation.SiteID) (*simulatedSite, error) {
	key, err := identity.New()
	if err != nil {
		return nil, err
	}
	nc, err := nats.Connect(url, nats.UserInfo(string(id), ""), nats.CustomInboxPrefix(subject.Inbox(id)),
		nats.Name(string(id)), nats.MaxReconnects(-1), nats.Timeout(startTimeout))
	if err != nil {
		return nil, fmt.Errorf("connecting: %w", err)
	}
	s := &simulatedSite{id, key, nc}
	for subj, handler := range map[string]nats.MsgHandler{
		subject.Echo(id): s.answerEcho,
		subject.ConsumerInfo(id, subject.AlertStream(id), "*"): s.answerInfo,
		subject.ConsumerNext(id, subject.AlertStream(id), "*"): s.answerPull,
	} {
		if _, err := nc.Subscribe(subj, handler); err != nil {
			nc.Close()
			return nil, fmt.Errorf("subscribing: %w", err)
		}
	}
	return s, nil
}

// gossip sends gossip at the usual interval until ctx ends. The first message follows after the given delay.
func (s *simulatedSite) gossip(ctx context.Context, delay time.Duration) {
	for ; backoff.Sleep(ctx, delay) == nil; delay = gossipInterval {
		now := time.Now().UTC()
		data, err := json.Marshal(federation.Gossip{
			Version: federation.GossipVersion, SiteID: s.id, SiteName: string(s.id), Tier: federation.Secondary,
			SoftwareVersion: "0.0.0", SentAt: now, IntervalSeconds: int(gossipInterval.Seconds()),
			Reach: &federation.Reach{},
			// An idle site sends one link.
			LinksSince: now, Links: []federation.LinkView{{Peer: primary, Status: federation.Healthy, At: now}},
		})
		if err != nil || s.nc.PublishMsg(function.SignMessage(s.key, s.id, subject.Health(s.id), data)) != nil {
			return // the report then has fewer healthy links
		}
	}
}

func (s *simulatedSite) answerEcho(m *nats.Msg) {
	s.answer(m, federation.EchoReply{At: time.Now().UTC()})
}

func (*simulatedSite) answer(m *nats.Msg, v any) {
	if data, err := json.Marshal(v); err == nil {
		_ = m.Respond(data) // if it fails, the request times out
	}
}

// answerInfo answers a request for the state of a consumer. The answer says that the consumer has no messages.
func (s *simulatedSite) answerInfo(m *nats.Msg) {
	name := m.Subject[strings.LastIndexByte(m.Subject, '.')+1:]
	s.answer(m, struct {
		Type string `json:"type"`
		jetstream.ConsumerInfo
	}{"io.nats.jetstream.api.v1.consumer_info_response", jetstream.ConsumerInfo{
		Stream: subject.AlertStream(s.id), Name: name,
		Config: jetstream.ConsumerConfig{Durable: name, AckPolicy: jetstream.AckExplicitPolicy},
	}})
}

// answerPull answers a pull request like a server without messages: with heartbeats, and a timeout status at the end.
func (s *simulatedSite) answerPull(m *nats.Msg) {
	var pull struct {
		Expires   time.Duration `json:"expires"`
		Heartbeat time.Duration `json:"idle_heartbeat"`
	}
	if json.Unmarshal(m.Data, &pull) != nil || pull.Heartbeat <= 0 {
		return
	}
	end := time.Now().Add(pull.Expires)
	var beat func()
	beat = func() {
		status := nats.Header{"Status": {"100"}, "Description": {"Idle Heartbeat"}}
		expired := !time.Now().Add(pull.Heartbeat / 2).Before(end)
		if expired {
			status = nats.Header{
				"Status": {"408"}, "Description": {"Request Timeout"},
				"Nats-Pending-Messages": {"1000"}, "Nats-Pending-Bytes": {"0"},
			}
		}
		if s.nc.PublishMsg(&nats.Msg{Subject: m.Reply, Header: status}) == nil && !expired {
			time.AfterFunc(pull.Heartbeat, beat)
		}
	}
	time.AfterFunc(pull.Heartbeat, beat)
}
