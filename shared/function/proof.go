package function

import (
	"context"

	"github.com/nats-io/nats.go"

	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/identity"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// The headers that the primary adds to a message of another site when it forwards the message. It also forwards the
// signature headers.
const (
	HeaderOrigin = "Aurora-Origin"         // the site that signed the message
	HeaderSigned = "Aurora-Signed-Subject" // the subject under which it signed the message
)

// Proof shows which site signed a message. It can be forwarded with the message, so that every receiver can verify it.
// [Signed.FullProof] adds the signature headers, which are needed for this.
type Proof = federation.Proof

// claimedProof returns the unverified proof of a message that was received from a site. The proof names that site as
// the signer, or the origin if the site only forwards the message.
func claimedProof(from federation.SiteID, in message) Proof {
	p := Proof{Site: from, Subject: in.subject}
	if origin := in.header.Get(HeaderOrigin); origin != "" {
		p.Site, p.Subject = federation.SiteID(origin), in.header.Get(HeaderSigned)
	}
	return p
}

// setProof sets the headers of a message that is forwarded.
func setProof(msg *nats.Msg, p Proof) {
	msg.Header = nats.Header{HeaderOrigin: {string(p.Site)}, HeaderSigned: {p.Subject}}
	for name, value := range p.Headers {
		msg.Header.Set(name, value)
	}
}

// Signed is the message type for the handler of a [Consume] with [VerifiedOrigin] that needs to know which site signed
// each message.
type Signed[M any] struct {
	// Said is the decoded message.
	Said M
	// Proof does not contain the signature headers; see [Signed.FullProof].
	Proof Proof
	// Payload has the signed bytes of the message.
	Payload []byte
	header  nats.Header
}

// read decodes a message whose proof was verified.
func (s *Signed[M]) read(p Proof, in message) (err error) {
	s.Said, err = decode[M](in.data)
	s.Proof, s.Payload, s.header = p, in.data, in.header
	return err
}

// ID returns the message ID that the message had in its stream.
func (s Signed[M]) ID() string { return s.header.Get(nats.MsgIdHdr) }

// FullProof returns the proof with the signature headers, which are needed to store or forward the message.
func (s Signed[M]) FullProof() *Proof {
	full := s.Proof
	full.Headers = map[string]string{}
	for _, h := range proofHeaders {
		if v := s.header.Get(h); v != "" {
			full.Headers[h] = v
		}
	}
	return &full
}

// verifyOrigin verifies a message that was received from a site and returns its proof. A message of another site must
// have the subject under which the primary forwards it to this site. The signature of this site's own messages, which
// the primary sends back, is not verified.
func (r *Running) verifyOrigin(ctx context.Context, from federation.SiteID, in message) (Proof, error) {
	p := claimedProof(from, in)
	own := r.bus.site.ID
	misdirected := &identity.Rejection{Reason: identity.Misdirected, Site: string(p.Site)}
	switch {
	case p.Site == from:
	case !subject.ValidForward(in.subject, p.Subject, p.Site, own):
		return p, misdirected
	case p.Site == own:
		return p, nil
	}
	statement := in.statement(p.Site)
	statement.Subject = p.Subject
	if err := r.bus.verify(ctx, in.header, statement, false); err != nil {
		return p, err
	}
	if to := subject.AlertFor(p.Subject); to != "" && to != own {
		return p, misdirected
	}
	return p, nil
}

// IsProofValid reports whether the owner of a key has signed a payload that another site has stored with its proof. A
// failure is not recorded against the owner, because the other site may have changed the message.
func IsProofValid(v *identity.Verifier, key string, p Proof, payload []byte) bool {
	var msg nats.Msg
	setProof(&msg, p)
	return v.Verify(key, message{subject: p.Subject, data: payload}.statement(p.Site), signatureIn(msg.Header)) == nil
}
