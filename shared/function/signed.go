package function

import (
	"context"
	"encoding/base64"
	"fmt"
	"slices"
	"uuid"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"time"

	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/identity"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// The headers of a signed message.
const (
	HeaderKey       = "Aurora-Key"       // the public key of the signer
	HeaderSignature = "Aurora-Signature" // signature of the message, or of its hash tree; see [identity.Proof]
	HeaderPlace     = "Aurora-Place"     // position of the message in the hash tree, if several were signed together
	HeaderNonce     = "Aurora-Nonce"     // a random value in a request, so that an old response does not match it
)

// proofHeaders are the headers that prove who signed a message. They stay valid when the message is stored.
var proofHeaders = []string{HeaderKey, HeaderSignature, HeaderPlace}

// Keyring verifies the signatures of the peers.
type Keyring interface {
	// Verify returns nil if the proof is valid for the statement and the key belongs to the site of the statement.
	// Otherwise the error is an [identity.Rejection], or a fault if the verification may succeed later. If introduces is
	// true and no key of the site is known yet, the key is accepted and stored.
	Verify(ctx context.Context, key string, proof identity.Proof, s identity.Statement, introduces bool) error
	// VerifyAll is Verify for several messages. It returns one error per message.
	VerifyAll(ctx context.Context, all []identity.Claim, introduces bool) []error
}

// SetKeys sets the key with which the site signs messages to its peers, and the keyring that verifies the messages of
// the peers. If the key is nil, the function cannot send signed messages. If the keyring is nil, it cannot receive
// them. Call SetKeys before [Start].
func (b *Bus) SetKeys(own *identity.Identity, peers Keyring) { b.own, b.peers = own, peers }

// Verified makes an [On] accept only messages with a valid signature of their sender. signerOf returns the site that
// must have signed the messages with a subject. The first valid message of an unknown site stores its key.
func Verified(signerOf func(subject string) federation.SiteID) Option {
	return option("Verified", func(o *options) { o.signerOf = signerOf })
}

// VerifiedOrigin makes a [Consume] accept only messages that were signed by the site of the source, or by the origin
// for which that site forwards them. Other messages become dead letters. [OnDeadLetter] is not called for them, because
// their content cannot be trusted.
func VerifiedOrigin() Option {
	return option("VerifiedOrigin", func(o *options) { o.verifyOrigin = true })
}

// requireKeyring returns an error if the trigger verifies signatures but the bus has no keyring.
func (o options) requireKeyring(r *Running) error {
	if (o.signerOf != nil || o.verifyOrigin) && r.bus.peers == nil {
		return fmt.Errorf("the trigger %s verifies signatures, but the bus has no keyring: call SetKeys", o.name)
	}
	return nil
}

// sign signs a message of this site. relatesTo is the nonce of a request or, for a response, the signature of its
// request.
func (b *Bus) sign(msg *nats.Msg, kind identity.Kind, relatesTo string) error {
	if b.own == nil {
		return errNoSigningKey(msg.Subject)
	}
	sign(b.own, b.site.ID, msg, kind, relatesTo)
	return nil
}

func errNoSigningKey(subj string) error {
	return fmt.Errorf("signing a message for %s: this function has no signing key", subj)
}

func sign(by *identity.Identity, site federation.SiteID, msg *nats.Msg, kind identity.Kind, relatesTo string) {
	signature := by.Sign(identity.Statement{
		Kind: kind, Site: string(site), Subject: msg.Subject, Regarding: relatesTo, Body: msg.Data,
	})
	setSignature(by, msg, identity.Proof{Signature: signature})
}

// setSignature sets the signature headers of a message.
func setSignature(by *identity.Identity, msg *nats.Msg, p identity.Proof) {
	if msg.Header == nil {
		msg.Header = nats.Header{}
	}
	msg.Header.Set(HeaderKey, by.Key())
	msg.Header.Set(HeaderSignature, base64.RawStdEncoding.EncodeToString(p.Signature))
	if p.Inclusion != nil {
		msg.Header.Set(HeaderPlace, p.Inclusion.String())
	}
}

// SignMessage returns a message as the site sends it to its peers, signed with the given key. Programs that are not a
// function of the site, such as benchmarks and tests, use it; functions use [Bus.Publish] and [Bus.Store].
func SignMessage(by *identity.Identity, site federation.SiteID, subj string, data []byte) *nats.Msg {
	msg := &nats.Msg{Subject: subj, Data: data}
	sign(by, site, msg, identity.Message, "")
	return msg
}

// SignMessages signs messages in place, like [SignMessage]. Up to [identity.MaxTogether] of them share one signature,
// as in [Bus.Store].
func SignMessages(by *identity.Identity, site federation.SiteID, msgs []*nats.Msg) {
	statements := make([]identity.Statement, len(msgs))
	for i, msg := range msgs {
		statements[i] = identity.Statement{Kind: identity.Message, Site: string(site), Subject: msg.Subject, Body: msg.Data}
	}
	for i, p := range by.SignTogether(statements) {
		setSignature(by, msgs[i], p)
	}
}

// SignEntry adds the signature of the site to an entry of its site log.
func (b *Bus) SignEntry(e *federation.Entry) error {
	if b.own == nil {
		return errNoSigningKey("the site log")
	}
	e.Key = b.own.Key()
	e.Signature = base64.RawStdEncoding.EncodeToString(b.own.Sign(entryStatement(*e)))
	return nil
}

// IsSignedBy reports whether the owner of one of the keys has signed an entry of a site log.
func IsSignedBy(e federation.Entry, keys []string) bool {
	signature, err := base64.RawStdEncoding.DecodeString(e.Signature)
	return err == nil && slices.Contains(keys, e.Key) &&
		identity.Verify(e.Key, entryStatement(e), identity.Proof{Signature: signature}) == nil
}

func entryStatement(e federation.Entry) identity.Statement {
	return identity.Statement{Kind: identity.LogEntry, Site: string(e.Site), Body: e.Signed()}
}

// signForPeers signs those messages whose subjects the peers receive.
func (b *Bus) signForPeers(msgs []*nats.Msg) error {
	shared := make([]*nats.Msg, 0, len(msgs))
	for _, msg := range msgs {
		if subject.Signed(msg.Subject) {
			shared = append(shared, msg)
		}
	}
	switch {
	case len(shared) == 0:
		return nil
	case b.own == nil:
		return errNoSigningKey(shared[0].Subject)
	}
	SignMessages(b.own, b.site.ID, shared)
	return nil
}

// signRequest signs a request and returns the signature. The signed response must refer to this signature.
func (b *Bus) signRequest(msg *nats.Msg) (signature string, err error) {
	nonce := uuid.New().String()
	msg.Header.Set(HeaderNonce, nonce)
	if err := b.sign(msg, identity.Question, nonce); err != nil {
		return "", err
	}
	return msg.Header.Get(HeaderSignature), nil
}

// verify returns nil if the headers prove that the site in the statement signed the statement.
func (b *Bus) verify(ctx context.Context, h nats.Header, s identity.Statement, introduces bool) error {
	if b.peers == nil {
		return fmt.Errorf("verifying a message of %s: the bus has no keyring", s.Site)
	}
	return b.peers.Verify(ctx, h.Get(HeaderKey), signatureIn(h), s, introduces)
}

// A request of a new peer can overtake the heartbeat with its key. It waits for up to keyTimeout.
const keyTimeout, keyInterval = 4 * time.Second, 100 * time.Millisecond

// verifyRequest returns nil if a peer has signed a request.
func (r *Running) verifyRequest(in message, peer federation.SiteID) error {
	for began := time.Now(); ; {
		err := r.bus.verify(r.base, in.header, in.question(peer), false)
		if !fault.Is(err, fault.Unavailable) || time.Since(began) > keyTimeout || !r.pause(keyInterval) {
			return err
		}
	}
}

// signatureIn returns the signature in the headers of a message. If it is malformed, the result is a signature that is
// never valid, so that the message counts as badly signed and not as unsigned.
func signatureIn(h nats.Header) identity.Proof {
	invalid := identity.Proof{Signature: []byte{0}}
	signature, err := base64.RawStdEncoding.DecodeString(h.Get(HeaderSignature))
	if err != nil {
		return invalid
	}
	text := h.Get(HeaderPlace)
	if text == "" {
		return identity.Proof{Signature: signature}
	}
	place, err := identity.ParseInclusionProof(text)
	if err != nil {
		return invalid
	}
	return identity.Proof{Signature: signature, Inclusion: place}
}

// message is a received message that is not verified yet.
type message struct {
	subject string
	header  nats.Header
	data    []byte
}

func messageOf(msg *nats.Msg) message { return message{msg.Subject, msg.Header, msg.Data} }

// statement returns the data that the site must have signed for this message to be valid.
func (m message) statement(site federation.SiteID) identity.Statement {
	return identity.Statement{Kind: identity.Message, Site: string(site), Subject: m.subject, Body: m.data}
}

// question returns the data that the site must have signed for this request to be valid.
func (m message) question(site federation.SiteID) identity.Statement {
	s := m.statement(site)
	s.Kind, s.Regarding = identity.Question, m.header.Get(HeaderNonce)
	return s
}

// responseSigner is a function that returns the options that add a signature to a response. It returns nil if the
// endpoint does not sign its responses.
type responseSigner func(body []byte) []micro.RespondOpt

// responseSigner returns the signer for the response to a request.
func (r *Running) responseSigner(request message, signed bool) responseSigner {
	return func(body []byte) []micro.RespondOpt {
		if !signed {
			return nil
		}
		msg := &nats.Msg{Subject: request.subject, Data: body}
		if err := r.bus.sign(msg, identity.Answer, request.header.Get(HeaderSignature)); err != nil {
			r.log.Error("failed to sign a response", "subject", request.subject, "error", err)
			return nil
		}
		return []micro.RespondOpt{micro.WithHeaders(micro.Headers(msg.Header))}
	}
}
