package ask

import "github.com/auroramesh/auroramesh/shared/federation"

// Endpoint describes one kind of request that a function answers, with the types of request and response. It is
// declared once. The function passes it to function.Reply, and clients pass it to function.Ask.
type Endpoint[Req, Res any] struct {
	Function string // the function that answers, e.g. "alertquery"
	Name     string // the endpoint within the function, e.g. "get"
	Doc      string // one sentence for `nats micro info`
	// Subject returns the subject of the endpoint at a site. It is only set for requests between sites; by default, the
	// subject consists of site, function and name.
	Subject func(federation.SiteID) string
	// Asker returns the peer that sent a request, given the subject of the request. If Asker is set, requests and
	// responses are signed, and those without a valid signature are rejected.
	Asker func(subject string) federation.SiteID
	// Inbox returns the prefix of the reply subject, given the subject of a request. It is set if the sender is a program
	// of this site that is not trusted. A request with another reply subject gets no answer.
	Inbox func(subject string) string
}
