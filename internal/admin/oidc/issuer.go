package oidc

import (
	"context"
	"crypto"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	gooidc "github.com/coreos/go-oidc/v3/oidc"
	"github.com/go-jose/go-jose/v4"

	"github.com/auroramesh/auroramesh/shared/fault"
)

const (
	// KeysFor is how long the issuer's keys are cached. A key that the issuer has withdrawn is accepted for up to this
	// time.
	KeysFor = 10 * time.Minute
	// StaleFor is how long cached keys are used if the issuer does not respond.
	StaleFor = time.Hour
	// FetchAfter is the shortest time between two requests for the keys.
	FetchAfter = 10 * time.Second

	fetchTimeout = 5 * time.Second
	maxDocument  = 1 << 20 // bytes
)

// metadata contains what the issuer publishes about itself.
type metadata struct {
	KeysURL string   `json:"jwks_uri"`
	Scopes  []string `json:"scopes_supported"`

	provider *gooidc.Provider // nil until the issuer has responded
	keys     gooidc.StaticKeySet
}

// keySet checks the signature of one token with the cached keys. The key set of the library would request the keys for
// each forged token, and would not notice a withdrawn key.
type keySet struct {
	*Verifier
	unavailable error // the library does not wrap the error of VerifySignature
}

// VerifySignature implements [gooidc.KeySet].
func (s *keySet) VerifySignature(ctx context.Context, token string) ([]byte, error) {
	if known, age, _ := s.cached(); age < KeysFor {
		if payload, err := known.keys.VerifySignature(ctx, token); err == nil {
			return payload, nil
		}
	}
	s.refresh(ctx)
	known, age, failed := s.cached()
	if age >= StaleFor {
		s.unavailable = fmt.Errorf("%w: %w",
			fault.New(fault.Unavailable, "no token can be checked, because the issuer's keys are not available"), failed)
		return nil, s.unavailable
	}
	return known.keys.VerifySignature(ctx, token)
}

// cached returns the cached metadata, its age, and the error of the last request if that failed. The age is [StaleFor]
// if no request has succeeded yet.
func (v *Verifier) cached() (known metadata, age time.Duration, failed error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.fetched.IsZero() {
		return v.known, StaleFor, v.failed
	}
	return v.known, v.Now().Sub(v.fetched), v.failed
}

// refresh fetches the metadata, unless the last request was less than [FetchAfter] ago. Only one request runs at a
// time, and other callers wait for it.
func (v *Verifier) refresh(ctx context.Context) {
	v.fetching.Lock()
	defer v.fetching.Unlock()
	now := v.Now()
	if !v.tried.IsZero() && now.Sub(v.tried) < FetchAfter {
		return
	}
	v.tried = now
	known, err := v.fetch(context.WithoutCancel(ctx)) // other callers wait for the result too
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.failed = err; err == nil {
		v.known, v.fetched = known, now
	}
}

// fetch requests the discovery document and the keys of the issuer.
func (v *Verifier) fetch(ctx context.Context) (known metadata, err error) {
	ctx, cancel := v.requestContext(ctx)
	defer cancel()
	if known.provider, err = gooidc.NewProvider(ctx, v.Issuer); err == nil {
		err = known.provider.Claims(&known)
	}
	if err != nil {
		return known, fmt.Errorf("reading the discovery document of %s: %s", v.Issuer, shorten(err.Error()))
	}
	if !ValidURL(known.KeysURL) {
		return known, fmt.Errorf("invalid URL of the issuer's keys %q: use https, or http on loopback", known.KeysURL)
	}
	if known.keys.PublicKeys, err = v.fetchKeys(ctx, known.KeysURL); err != nil {
		return known, fmt.Errorf("reading the keys at %s: %w", known.KeysURL, err)
	}
	return known, nil
}

// fetchKeys returns the public keys for signatures at an address. It skips keys of unsupported types.
func (v *Verifier) fetchKeys(ctx context.Context, address string) (keys []crypto.PublicKey, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, err
	}
	res, err := limitedTransport{v.Client}.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		return nil, errors.New(res.Status)
	}
	var set struct{ Keys []json.RawMessage }
	if err := json.NewDecoder(res.Body).Decode(&set); err != nil {
		return nil, err
	}
	for _, data := range set.Keys {
		var k jose.JSONWebKey
		if json.Unmarshal(data, &k) == nil && k.IsPublic() && (k.Use == "" || k.Use == "sig") {
			keys = append(keys, k.Key)
		}
	}
	return keys, nil
}

// requestContext returns a context that limits the duration and the size of the libraries' requests to the issuer.
func (v *Verifier) requestContext(ctx context.Context) (context.Context, context.CancelFunc) {
	client := &http.Client{Transport: limitedTransport{v.Client}, CheckRedirect: v.Client.CheckRedirect}
	return context.WithTimeout(gooidc.ClientContext(ctx, client), fetchTimeout)
}

// limitedTransport limits the responses of a client to maxDocument.
type limitedTransport struct{ client *http.Client }

func (t limitedTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	res, err := t.client.Do(req) //nolint:gosec // the operator names the issuer
	if err != nil {
		return nil, errors.Unwrap(err) // without the URL, which the caller adds
	}
	res.Body = http.MaxBytesReader(nil, res.Body, maxDocument)
	return res, nil
}
