package target

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/cafile"
	"github.com/auroramesh/auroramesh/internal/kit/retryafter"
	"github.com/auroramesh/auroramesh/internal/kit/textfile"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// client follows no redirects, so that messages reach only the configured address.
var client = &http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}

func (t *Target) post(ctx context.Context, m Message, now time.Time) error {
	address, err := t.address()
	if err != nil {
		return err
	}
	body, err := json.Marshal(t.body(m))
	if err != nil {
		return fmt.Errorf("encoding a message: %w", err)
	}
	return t.postTo(ctx, address, body, m, now)
}

func (t *Target) address() (string, error) {
	if t.URLFile == "" {
		return t.URL, nil
	}
	address, err := textfile.ReadSecret(t.URLFile)
	if err != nil {
		return "", &SendError{Reason: "url_file cannot be read: " + err.Error()}
	}
	return address, nil
}

// postTo sends a body with the headers of the message m.
func (t *Target) postTo(ctx context.Context, address string, body []byte, m Message, now time.Time) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, address, bytes.NewReader(body))
	if err != nil {
		return &SendError{Reason: "the address is not valid"}
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("User-Agent", "auroramesh/"+m.Site.Version)
	req.Header.Set("Webhook-Id", m.ID)
	if t.SecretFile != "" {
		key, err := signingKey(t.SecretFile)
		if err != nil {
			return &SendError{Reason: "secret_file: " + err.Error()}
		}
		at := strconv.FormatInt(now.Unix(), 10)
		req.Header.Set("Webhook-Timestamp", at)
		req.Header.Set("Webhook-Signature", sign(key, m.ID, at, body))
	}
	resp, err := t.do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	answer := readAnswer(resp.Body, req.Header.Get("Authorization"))
	if resp.StatusCode/100 == 2 {
		return t.checkClock(resp.Header, now)
	}
	failed := &SendError{Reason: "the receiver answered " + resp.Status}
	if text := oneLine(strings.TrimSpace(strings.ToValidUTF8(answer, ""))); text != "" {
		failed.Reason += ": " + text
	}
	switch resp.StatusCode {
	case http.StatusBadRequest, http.StatusRequestEntityTooLarge, http.StatusUnprocessableEntity:
		failed.Rejected = true
	case http.StatusForbidden, http.StatusNotAcceptable, http.StatusUnavailableForLegalReasons: // answers of web filters
		failed.Rejected = true
	}
	if resp.StatusCode/100 == 3 {
		failed.Reason += "; redirects are not followed, so enter the new address"
	}
	wait, _ := retryafter.Of(resp.Header, now)
	failed.RetryAfter = min(wait, maxRetryAfter)
	return failed
}

// do sends a request with the authorization of the target. Its error does not contain the address.
func (t *Target) do(req *http.Request) (*http.Response, error) {
	if t.AuthorizationFile != "" {
		value, err := textfile.ReadSecret(t.AuthorizationFile)
		if err != nil {
			return nil, &SendError{Reason: "authorization_file cannot be read: " + err.Error()}
		}
		req.Header.Set("Authorization", value)
	}
	own := *client
	if t.CAFile != "" { // it is read each time, like the secrets, so that a new file needs no restart
		transport, err := cafile.Transport(t.CAFile)
		if err != nil {
			return nil, &SendError{Reason: "ca_file cannot be read: " + err.Error()}
		}
		transport.DisableKeepAlives = true
		own.Transport = transport
	}
	resp, err := own.Do(req)
	if err != nil {
		if u, ok := errors.AsType[*url.Error](err); ok { // its text contains the address
			err = u.Err
		}
		return nil, &SendError{Reason: cafile.WithRemedy(err, "ca_file").Error()}
	}
	return resp, nil
}

// readAnswer returns the first 200 bytes of a response, for an error. It masks the token in the value of the header
// Authorization, because some receivers repeat a token that they reject.
func readAnswer(body io.Reader, authorization string) string {
	const limit = 200
	token := authorization[strings.LastIndex(authorization, " ")+1:]
	data, _ := io.ReadAll(io.LimitReader(body, int64(limit+len(token)))) // a part is enough
	answer := strings.ReplaceAll(string(data), token, strings.Repeat("*", len(token)))
	return answer[:min(len(answer), limit)]
}

// maxRetryAfter limits the delay that a receiver can request.
const maxRetryAfter = time.Hour

// minKey is the minimum length of a signing key in bytes, as Standard Webhooks requires it.
const minKey = 24

// signingKey returns the key in a file. Its text is "whsec_" followed by the key in base64.
func signingKey(path string) ([]byte, error) {
	text, err := textfile.ReadSecret(path)
	if err != nil {
		return nil, errors.New("the path of a readable file with the signing key")
	}
	encoded, prefixed := strings.CutPrefix(text, "whsec_")
	key, err := base64.StdEncoding.DecodeString(encoded)
	if !prefixed || err != nil || len(key) < minKey {
		return nil, fmt.Errorf(
			"a file that contains whsec_ and at least %d random bytes in base64: echo whsec_$(openssl rand -base64 32)", minKey)
	}
	return key, nil
}

// sign returns the signature of a message in the form of Standard Webhooks 1.0.0.
func sign(key []byte, id, timestamp string, body []byte) string {
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte(id + "." + timestamp + "."))
	mac.Write(body)
	return "v1," + base64.StdEncoding.EncodeToString(mac.Sum(nil))
}

// body returns the body of a webhook, which is encoded as JSON.
func (t *Target) body(m Message) any {
	switch t.Kind {
	case Slack:
		return slackBody(m)
	case Teams:
		return teamsBody(m)
	case JSON, Mail, Alertmanager:
	}
	return jsonBody{Type: "notifications", At: m.At, Data: jsonData{
		SiteID: m.Site.ID, SiteName: m.Site.Name, Summary: m.Summary, Count: m.Count, Groups: m.Groups, Items: m.Items,
	}}
}

type jsonBody struct {
	Type string    `json:"type"`
	At   time.Time `json:"timestamp"`
	Data jsonData  `json:"data"`
}

type jsonData struct {
	SiteID   federation.SiteID              `json:"site_id"`
	SiteName string                         `json:"site_name"`
	Summary  string                         `json:"summary"`
	Count    int                            `json:"count"`
	Groups   []federation.NotificationGroup `json:"groups"`
	Items    []Item                         `json:"items"`
}
