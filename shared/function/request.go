package function

import (
	"encoding/json"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"
)

// request is a request of micro whose answers go directly to the connection. micro reads the result of its own methods
// when the handler returns, which is a data race with a worker. It also publishes error texts in its statistics.
type request struct {
	micro.Request
	nc *nats.Conn
}

func (r request) Respond(data []byte, opts ...micro.RespondOpt) error {
	return r.send(&nats.Msg{Data: data}, opts)
}

func (r request) RespondJSON(v any, opts ...micro.RespondOpt) error {
	data, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return r.Respond(data, opts...)
}

func (r request) Error(code, description string, data []byte, opts ...micro.RespondOpt) error {
	header := nats.Header{micro.ErrorCodeHeader: {code}, micro.ErrorHeader: {description}}
	return r.send(&nats.Msg{Data: data, Header: header}, opts)
}

func (r request) send(response *nats.Msg, opts []micro.RespondOpt) error {
	for _, apply := range opts {
		apply(response)
	}
	response.Subject = r.Reply()
	return r.nc.PublishMsg(response)
}
