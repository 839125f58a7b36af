package follower

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/auroramesh/auroramesh/fn"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

const requestTimeout = 5 * time.Second

// site sends [ask.RunnerRequest] with the credentials of a function.
type site struct {
	conn    *nats.Conn
	subject string
}

func connect(ctx context.Context, c fn.Config, fail func(error)) (site, error) {
	conn, id, err := fn.Connect(ctx, c, fail)
	if err != nil {
		return site{}, err
	}
	s := site{conn: conn, subject: subject.Release(federation.SiteID(id), c.Name)}
	conn.Opts.InboxPrefix = ask.RunnerRequest.Inbox(s.subject)
	return s, nil
}

func (s site) ask(ctx context.Context, q ask.RunnerQuery) (a ask.RunnerAnswer, _ error) {
	request, err := json.Marshal(q)
	if err != nil {
		return a, err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	reply, err := s.conn.RequestWithContext(ctx, s.subject, request)
	if err != nil {
		return a, fmt.Errorf("the function policy of the site does not answer: %w", err)
	}
	if text := reply.Header.Get(micro.ErrorHeader); text != "" {
		return a, errors.New(text)
	}
	if err := json.Unmarshal(reply.Data, &a); err != nil {
		return a, fmt.Errorf("decoding the answer of the site: %w", err)
	}
	return a, nil
}
