package function

import (
	"encoding/json"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"
)

// request implements [micro.Request] for a message to an endpoint.
type request struct{ msg *nats.Msg }

func (r request) Data() []byte           { return r.msg.Data }
func (r request) Headers() micro.Headers { return micro.Headers(r.msg.Header) }
func (r request) Subject() string        { return r.msg.Subject }
func (r request) Reply() string          { return r.msg.Reply }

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
	return r.msg.RespondMsg(response)
}
