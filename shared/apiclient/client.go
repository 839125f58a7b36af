// Package apiclient is a Go client for the HTTP API of a site.
//
// Each call sends one request. An HTTP problem (RFC 9457) is returned as a [fault.Error] with the same code. If the
// site cannot be reached, the error is an Unavailable fault with its address.
//
// All calls except [Client.CreateKey] are safe to repeat, because a site detects duplicate alerts. The client therefore
// retries a request with increasing delays if the site is busy or unreachable, until [Attempts] are used up or the
// context ends.
package apiclient

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// DefaultBase is the address of the first site of the demo.
const DefaultBase = "http://localhost:8000"

// Client sends requests to one site. It is safe for concurrent use.
type Client struct {
	base     *url.URL
	http     *http.Client
	attempts int
	timeout  time.Duration
	silence  time.Duration
	pause    retryDelay
	onRetry  func(Retry)
	onWait   func() (end func()) // may be nil
	agent    string
	key      string
	person   string
	newKey   func() string // nil if key applies
	prefer   string        // value of the header Prefer, or empty
}

// Option configures a [Client].
type Option func(*Client)

// Attempts sets how often a request is sent before its error is returned. The default is 3. With 0 the client retries
// until the context ends.
func Attempts(n int) Option { return func(c *Client) { c.attempts = n } }

// Timeout limits one attempt. The default is 30 s. It does not apply to event streams.
func Timeout(d time.Duration) Option { return func(c *Client) { c.timeout = d } }

// Silence sets the time without data after which an event stream is reopened. The default is one minute.
func Silence(d time.Duration) Option { return func(c *Client) { c.silence = d } }

// Backoff sets the delay before the second attempt and the longest delay. The delay doubles with each attempt. The
// defaults are 100 ms and 5 s.
func Backoff(first, limit time.Duration) Option {
	return func(c *Client) { c.pause = retryDelay{first, limit} }
}

// OnRetry sets a function that is called before each retry. It must be safe for concurrent use.
func OnRetry(f func(Retry)) Option { return func(c *Client) { c.onRetry = f } }

// OnWait sets a function that is called before each request, except for streams and files. Its result is called when
// the request has ended. Both must be safe for concurrent use.
func OnWait(f func() (end func())) Option { return func(c *Client) { c.onWait = f } }

// UserAgent sets the User-Agent header.
func UserAgent(s string) Option { return func(c *Client) { c.agent = s } }

// Person sets the name of the person. Sites without authentication show it in the timelines of alerts.
func Person(name string) Option { return func(c *Client) { c.person = name } }

// RootCAs sets the certificate authorities that the client trusts, instead of those of the system.
func RootCAs(pool *x509.CertPool) Option {
	return func(c *Client) {
		if t, ok := c.http.Transport.(*http.Transport); ok {
			t.TLSClientConfig = &tls.Config{RootCAs: pool, MinVersion: tls.VersionTLS12}
		}
	}
}

// APIKey sets the API key.
func APIKey(key string) Option { return func(c *Client) { c.key = key } }

// OnThisMachine makes the client send the result of newKey with each request, instead of an API key. The client then
// connects only to the address HOST:PORT, whatever proxies, redirects or the DNS say.
func OnThisMachine(address string, newKey func() string) Option {
	return func(c *Client) {
		if t, ok := c.http.Transport.(*http.Transport); ok {
			c.newKey = newKey
			t.Proxy = nil
			t.DialContext = func(ctx context.Context, network, _ string) (net.Conn, error) {
				return new(net.Dialer).DialContext(ctx, network, address)
			}
		}
	}
}

// Retry describes a failed attempt before the next one starts.
type Retry struct {
	Attempt int           // number of the failed attempt, from 1
	Wait    time.Duration // delay before the next attempt
	Err     error         // reason of the failure
}

// New returns a client for the site at base, for example "http://localhost:8000".
func New(base string, opts ...Option) (*Client, error) {
	u, err := url.Parse(base)
	if err != nil || (u.Scheme != "http" && u.Scheme != "https") || u.Host == "" || u.RawQuery != "" ||
		u.Fragment != "" {
		var wrong fault.Fields
		wrong.Add("api-base", base, "the address of a site, such as "+DefaultBase)
		return nil, wrong.Err("the address of the API is not valid")
	}
	transport := &http.Transport{
		Proxy: http.ProxyFromEnvironment, ForceAttemptHTTP2: true,
		TLSHandshakeTimeout: 10 * time.Second, IdleConnTimeout: 90 * time.Second,
	}
	transport.MaxIdleConnsPerHost = 64 // the highest number of concurrent workers of the command ingest
	c := &Client{
		base: u, http: &http.Client{Transport: transport}, attempts: 3, timeout: 30 * time.Second, silence: time.Minute,
		pause: retryDelay{100 * time.Millisecond, 5 * time.Second}, onRetry: func(Retry) {}, agent: "auroramesh",
	}
	for _, o := range opts {
		o(c)
	}
	return c, nil
}

// Base returns the address of the site.
func (c *Client) Base() string { return strings.TrimSuffix(c.base.String(), "/") }

// Raise stores a new alert. If the alert is a duplicate, Raise returns the alert that the site already has. created
// reports whether the alert is new. If the response to the first attempt was lost, created is false even for a new
// alert, because the retry finds the stored alert.
//
// The warnings name the IOCs that the site could not parse.
func (c *Client) Raise(
	ctx context.Context, n federation.NewAlert,
) (a federation.Alert, created bool, warnings []fault.Field, err error) {
	r, err := c.RaiseRecord(ctx, n)
	return r.Alert, r.Outcome == federation.Created, r.Warnings, err
}

// RaisedRecord is the response of a site to [Client.RaiseRecord].
type RaisedRecord struct {
	federation.Alert // its ID is empty if the record belongs to no alert

	Outcome  federation.Outcome `json:"outcome"`
	Warnings []fault.Field      `json:"warnings"` // see [Client.Raise]
}

// RaiseRecord is like [Client.Raise], but also returns the outcome. The outcome shows whether a duplicate is a new
// record of an existing alert, or a record that the site had already received.
func (c *Client) RaiseRecord(ctx context.Context, n federation.NewAlert) (r RaisedRecord, err error) {
	status, err := c.call(ctx, "raising the alert", http.MethodPost, "/api/v1/alerts", nil, n, &r)
	switch {
	case err != nil:
	case status == http.StatusNoContent:
		r.Outcome = federation.Skipped
	case status == http.StatusCreated:
		r.Outcome = federation.Created
	}
	return r, err
}

// RaiseRecords is like [Client.RaiseRecord] for several records. It returns one result per record.
func (c *Client) RaiseRecords(ctx context.Context, records []federation.NewAlert) ([]ask.IngestResult, error) {
	var report ask.IngestReport
	_, err := c.call(ctx, "raising alerts", http.MethodPost, "/api/v1/alerts/batch", nil, records, &report)
	if err == nil && len(report.Items) != len(records) {
		err = fault.New(fault.Unsupported, "raising alerts: the site returned %d results for %d records", len(report.Items),
			len(records))
	}
	return report.Items, err
}

// AcceptsBatches reports whether the site accepts several alerts in one request.
//
// Deprecated: every supported version does, so the result is always true.
func (c *Client) AcceptsBatches(context.Context) (bool, error) { return true, nil }

// AcceptsFormer reports whether the site accepts alerts with [federation.NewAlert.Former].
//
// Deprecated: every supported version does, so the result is always true.
func (c *Client) AcceptsFormer(context.Context) (bool, error) { return true, nil }

// PreviewSharing returns which peers would receive an alert, and why. The site does not store the alert.
func (c *Client) PreviewSharing(ctx context.Context, n federation.NewAlert) (ask.SharingPreview, error) {
	return send[ask.SharingPreview](ctx, c, "previewing the sharing", http.MethodPost, "/api/v1/sharing/preview", n)
}

// SharingGates returns the gates of all peers in both directions.
func (c *Client) SharingGates(ctx context.Context) (ask.SharingOverview, error) {
	return get[ask.SharingOverview](ctx, c, "listing the sharing gates", gatesPath, nil)
}

// SetGate replaces the gate of a peer in one direction and returns the new gate. Fields that are empty in s get the
// value of the default gate. To change single fields, use [Client.UpdateGate].
func (c *Client) SetGate(ctx context.Context, g ask.GateOf, s federation.GateSetting) (ask.PeerGate, error) {
	return send[ask.PeerGate](ctx, c, "setting the sharing gate", http.MethodPut, gatePath(g), s)
}

// UpdateGate changes the gate of a peer in one direction and returns the new gate. It changes only the fields that are
// set in p.
func (c *Client) UpdateGate(ctx context.Context, g ask.GateOf, p federation.GatePatch) (ask.PeerGate, error) {
	return send[ask.PeerGate](ctx, c, "changing the sharing gate", http.MethodPatch, gatePath(g), p)
}

// ResetGate resets a peer to the default gate in one direction.
func (c *Client) ResetGate(ctx context.Context, g ask.GateOf) (ask.PeerGate, error) {
	return send[ask.PeerGate](ctx, c, "resetting the sharing gate", http.MethodDelete, gatePath(g), nil)
}

const gatesPath = "/api/v1/sharing/gates"

func gatePath(g ask.GateOf) string {
	return gatesPath + "/" + url.PathEscape(string(g.Peer)) + "/" + url.PathEscape(string(g.Direction))
}

// Alerts returns a page of the site's alerts. If f has Fields, all other fields are zero. A site scans a limited number
// of alerts per request, so Alerts sends further requests until the page is full.
//
// To poll for changes, set f.Changed to a time, and in each further call to the position in the field Next of the last
// page.
func (c *Client) Alerts(ctx context.Context, f ask.AlertFilter) (ask.List[federation.Alert], error) {
	if f.Changed.ID == "" && !f.Changed.At.IsZero() {
		f.Changed.ID = "0" // before the ID of every alert
	}
	list, err := c.alerts(ctx, f)
	isShort := func() bool { // the site stopped before the page was full
		return len(list.Items) < list.Limit &&
			(list.LookedTo != "" || !f.IsCounted() && f.Changed.IsZero() && list.Next != "")
	}
	for last := list; err == nil && isShort(); {
		if f.After, err = federation.ParseCursor("next", cmp.Or(list.LookedTo, list.Next)); err != nil {
			return list, err
		}
		f.Skip, f.Limit = max(0, f.Skip-last.Total), list.Limit-len(list.Items)
		if last, err = c.alerts(ctx, f); err != nil {
			return list, err
		}
		list.Items, list.Total = append(list.Items, last.Items...), list.Total+last.Total
		list.More, list.LookedTo, list.Next = last.More, last.LookedTo, last.Next
		list.SearchedTo = last.SearchedTo
	}
	return list, err
}

// timeText returns a time for a query parameter, or an empty text for the zero time.
func timeText(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format(time.RFC3339Nano)
}

// alerts sends one request for a page.
func (c *Client) alerts(ctx context.Context, f ask.AlertFilter) (ask.List[federation.Alert], error) {
	q := pageQuery(f.Page)
	severities, statuses, tlps := f.Values()
	setGiven(q, map[string]string{"severity": severities, "status": statuses, "tlp": tlps, "source": f.Source,
		"after": f.After.String(), "q": f.Text, "ioc": f.IOC, "origin": f.Origin,
		"since": timeText(f.Since), "until": timeText(f.Until), "updated_since": f.Changed.String(),
		"sort": string(f.Sort), "fields": strings.Join(f.Fields, ",")})
	return get[ask.List[federation.Alert]](ctx, c, "listing alerts", "/api/v1/alerts", q)
}

// Alert returns the alert with the given ID.
func (c *Client) Alert(ctx context.Context, id string) (federation.Alert, error) {
	if id == "" {
		return federation.Alert{}, fault.New(fault.NotFound, "there is no alert with this id")
	}
	return get[federation.Alert](ctx, c, "reading the alert", "/api/v1/alerts/"+url.PathEscape(id), nil)
}

// Update changes the alert with the given ID and returns the new version.
func (c *Client) Update(ctx context.Context, id string, p federation.AlertPatch) (federation.Alert, error) {
	var a federation.Alert
	if id == "" {
		return a, fault.New(fault.NotFound, "there is no alert with this id")
	}
	_, err := c.call(ctx, "changing the alert", http.MethodPatch, "/api/v1/alerts/"+url.PathEscape(id), nil, p, &a)
	return a, err
}

// DeadLetters returns a page of the site's dead letters, newest first.
func (c *Client) DeadLetters(ctx context.Context, p ask.Page) (ask.List[ask.DeadLetter], error) {
	return get[ask.List[ask.DeadLetter]](ctx, c, "listing dead letters", lettersPath, pageQuery(p))
}

// DeadLetter returns a dead letter with its payload.
func (c *Client) DeadLetter(ctx context.Context, id ask.DeadLetterID) (ask.DeadLetterText, error) {
	return get[ask.DeadLetterText](ctx, c, "reading the dead letter", letterPath(id), nil)
}

// RetryDeadLetter processes a dead letter again and returns its previous state. If the response is lost, the client
// repeats the request, which returns NotFound if the first attempt succeeded.
func (c *Client) RetryDeadLetter(ctx context.Context, id ask.DeadLetterID) (ask.DeadLetter, error) {
	return send[ask.DeadLetter](ctx, c, "retrying the dead letter "+strconv.FormatUint(id.ID, 10), http.MethodPost,
		letterPath(id)+"/retry", nil)
}

// DropDeadLetter deletes a dead letter and returns its previous state. NotFound can mean that an earlier attempt
// succeeded, as with [Client.RetryDeadLetter].
func (c *Client) DropDeadLetter(ctx context.Context, id ask.DeadLetterID) (ask.DeadLetter, error) {
	return send[ask.DeadLetter](ctx, c, "dropping the dead letter "+strconv.FormatUint(id.ID, 10), http.MethodDelete,
		letterPath(id), nil)
}

const lettersPath = "/api/v1/deadletters"

func letterPath(id ask.DeadLetterID) string {
	return lettersPath + "/" + strconv.FormatUint(id.ID, 10)
}

// All reads all pages of a list. Items that are added or deleted meanwhile shift the pages, so an item can be returned
// twice or not at all.
func All[T any](ctx context.Context, read func(context.Context, ask.Page) (ask.List[T], error)) (ask.List[T], error) {
	all, err := read(ctx, ask.Page{Limit: ask.MaxLimit})
	for err == nil && (len(all.Items) < all.Total || all.More) {
		var more ask.List[T]
		more, err = read(ctx, ask.Page{Skip: len(all.Items), Limit: ask.MaxLimit})
		if len(more.Items) == 0 {
			break
		}
		all.Items, all.Total, all.More = append(all.Items, more.Items...), more.Total, more.More
	}
	return all, err
}

// Sites returns a page of the sites that the site knows, itself included.
func (c *Client) Sites(ctx context.Context, p ask.Page) (ask.List[federation.Site], error) {
	return get[ask.List[federation.Site]](ctx, c, "listing sites", "/api/v1/sites", pageQuery(p))
}

// ForgetSite deletes a site that was removed from the mesh, and returns its last state.
func (c *Client) ForgetSite(ctx context.Context, site federation.SiteID) (federation.Site, error) {
	return send[federation.Site](ctx, c, "deleting the site", http.MethodDelete,
		"/api/v1/sites/"+url.PathEscape(string(site)), nil)
}

// Topology returns the mesh as seen by the site.
func (c *Client) Topology(ctx context.Context) (federation.Topology, error) {
	return get[federation.Topology](ctx, c, "reading the topology", "/api/v1/system/topology", nil)
}

// Deliveries returns the delivery state of all alerts for each peer.
func (c *Client) Deliveries(ctx context.Context) (federation.Deliveries, error) {
	return get[federation.Deliveries](ctx, c, "reading the deliveries", "/api/v1/federation/deliveries", nil)
}

// LinkHistory returns the status history of a link for a number of past hours, from 1 to [ask.MaxHistoryHours].
func (c *Client) LinkHistory(ctx context.Context, id string, hours int) (federation.History, error) {
	return get[federation.History](ctx, c, "reading the history of the link",
		"/api/v1/links/"+url.PathEscape(id)+"/history", url.Values{"hours": {strconv.Itoa(hours)}})
}

// AlertDeliveries returns the delivery state of one alert for each peer.
func (c *Client) AlertDeliveries(ctx context.Context, id string) (federation.AlertDeliveries, error) {
	if id == "" {
		return federation.AlertDeliveries{}, fault.New(fault.NotFound, "there is no alert with this id")
	}
	return get[federation.AlertDeliveries](ctx, c, "reading the deliveries of the alert",
		"/api/v1/alerts/"+url.PathEscape(id)+"/deliveries", nil)
}

// SetAgents sets the agent counts that the site sends with its heartbeat.
func (c *Client) SetAgents(ctx context.Context, n federation.Agents) (federation.Site, error) {
	return send[federation.Site](ctx, c, "setting the agent counts", http.MethodPut, "/api/v1/system/agents", n)
}
