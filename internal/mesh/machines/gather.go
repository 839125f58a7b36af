package machines

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/auroramesh/auroramesh/shared/subject"
)

// Gather sends a request that each machine answers. It returns when it has the wanted number of answers, or with fewer
// after the timeout.
func Gather[Answer, Request any](ctx context.Context, nc *nats.Conn, subj string, request Request, wanted int,
	timeout time.Duration) (answers []Answer, err error) {
	body, err := json.Marshal(request)
	if err != nil {
		return nil, fmt.Errorf("encoding a request to the machines: %w", err)
	}
	sub, err := nc.SubscribeSync(nc.NewInbox())
	if err != nil {
		return nil, fmt.Errorf("asking the machines: %w", err)
	}
	defer func() { _ = sub.Unsubscribe() }() // if this fails, the subscription ends with the connection
	waiting, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for err = nc.PublishRequest(subj, sub.Subject, body); err == nil && len(answers) < wanted; {
		var msg *nats.Msg
		if msg, err = sub.NextMsgWithContext(waiting); err == nil {
			answers = append(answers, *new(Answer))
			err = json.Unmarshal(msg.Data, &answers[len(answers)-1])
		}
	}
	if err != nil && waiting.Err() == nil && !errors.Is(err, nats.ErrNoResponders) {
		return nil, fmt.Errorf("asking the machines: %w", err)
	}
	return answers, ctx.Err()
}

// pingTimeout is the time after which a server counts as absent.
const pingTimeout = 1500 * time.Millisecond

// Servers returns up to wanted servers of the cluster to which nc is connected, or only the one with a name. It works
// without a majority. Only the system account can omit the name: after a reload, nats-server 2.15 gives other accounts
// just the first answer.
func Servers(ctx context.Context, nc *nats.Conn, name string, wanted int) ([]server.ServerInfo, error) {
	type answer struct {
		Server server.ServerInfo `json:"server"`
	}
	var filter server.AccountStatzEventOptions
	filter.Name, filter.Cluster, filter.ExactMatch, filter.IncludeUnused = name, nc.ConnectedClusterName(), true, true
	answers, err := Gather[answer](ctx, nc, subject.Servers, filter, wanted, pingTimeout)
	servers := make([]server.ServerInfo, len(answers))
	for i, a := range answers {
		servers[i] = a.Server
	}
	return servers, err
}

// Majority returns the number of machines that a site of the given size needs.
func Majority(size int) int { return size/2 + 1 }
