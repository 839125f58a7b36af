package poll

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"time"

	"golang.org/x/oauth2"

	"github.com/auroramesh/auroramesh/internal/kit/httpfetch"
)

// Client polls one installation of a product.
type Client struct {
	API *API
	// Values contains the value of each parameter of the API.
	Values                 map[string]string
	ClientID, ClientSecret string      // for OAuth
	Header                 http.Header // for each request to the API; it can contain credentials
	HTTP                   *http.Client
	Now                    func() time.Time
	// Overlap is the longest usual delay with which the product publishes a record.
	Overlap time.Duration
}

// Memory saves work between the polls of one source. The zero value is empty. Losing it loses no record.
type Memory struct {
	token    *oauth2.Token
	tokenFor string
	// handled contains the hashes of the records that the next poll may get again.
	handled map[recordHash]bool
}

type recordHash [16]byte

// maxHandled limits [Memory] to about 10 MB.
const maxHandled = 200_000

// poll is the state of one call of [Client.Poll].
type poll struct {
	Client
	memory *Memory
	values map[string]string
	api    *url.URL  // all requests go to its origin
	began  time.Time // by the earlier of the clocks of site and product
	at     Position
	found  progress
	handle Handler
	// current contains the hashes of the complete records of this poll.
	current map[recordHash]bool
	// incomplete is the first failure that stops the position, but not the later records.
	incomplete error
}

// Handler stores the records of a page, which may be none, and then the position after them.
type Handler func(records []json.RawMessage, after Position) error

// Poll calls handle with each page of the records that have changed since a position. It omits the records that handle
// has already accepted with the same memory. It returns the position for the next poll, also with an error.
//
// If the product rejects the request for the details of a record, handle gets the record without them. Poll then
// returns this error after the last page, so that the next poll tries again.
func (c Client) Poll(ctx context.Context, at Position, memory *Memory, handle Handler) (Position, error) {
	p := &poll{
		Client: c, memory: memory, began: c.Now(), values: map[string]string{}, at: at, handle: handle,
		found: progress{started: c.Now(), isResumed: !at.Resume.IsZero()}, current: map[recordHash]bool{},
	}
	maps.Copy(p.values, c.Values)
	if memory.handled == nil {
		memory.handled = map[recordHash]bool{}
	}
	start, sweep := at.start(c.Overlap, p.began)
	err := p.readPages(ctx, cmp.Or(at.Resume, start), c.API.Changed != "")
	if errors.Is(err, errUnsorted) {
		p.at.Resume = time.Time{}
		err = p.readPages(ctx, start, false)
	}
	if err := cmp.Or(err, p.incomplete); err != nil {
		return p.at.failed(), err
	}
	if !p.found.isResumed {
		memory.handled = p.current // the others are too old for the next poll
	}
	if c.API.Changed == "" {
		p.found.reached = p.began
	}
	p.found.reached = later(p.found.reached, p.began.Add(-maxSilence))
	next := p.at.completed(p.found, c.Overlap)
	next.Sweep = sweep
	return next, nil
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

func hashOf(data []byte) recordHash {
	sum := sha256.Sum256(data)
	return recordHash(sum[:])
}

// recordsOf returns the records of a page.
func (p *poll) recordsOf(page json.RawMessage) (records []json.RawMessage, err error) {
	if p.API.Errors != "" {
		if problem := fieldAt(page, p.API.Errors); !isEmpty(problem) {
			return nil, fmt.Errorf("%s has returned an incomplete page with %s: %s", p.api.Host, p.API.Errors,
				p.client(p.api).Quote(problem))
		}
	}
	if json.Unmarshal(fieldAt(page, p.API.Records), &records) != nil {
		return nil, fmt.Errorf("the response of %s has no list of records in %s: check the URL and the description of the API",
			p.api.Host, cmp.Or(p.API.Records, "its body"))
	}
	return records, nil
}

// handleNew calls the handler with the records of a page that are not in the memory. resume is the time at which a poll
// can continue after them, or zero.
func (p *poll) handleNew(ctx context.Context, records []json.RawMessage, resume time.Time) error {
	var fresh []json.RawMessage
	var hashes []recordHash // of the records that are complete
	for _, record := range records {
		hash := hashOf(record)
		if p.memory.handled[hash] {
			hashes = append(hashes, hash)
			continue
		}
		complete, err := p.withDetails(ctx, record)
		switch status, isStatus := errors.AsType[*httpfetch.StatusError](err); {
		case err == nil:
			record, hashes = complete, append(hashes, hash)
		case isStatus && !status.IsBusy() && ctx.Err() == nil:
			p.incomplete = cmp.Or(p.incomplete, err)
		default:
			return err
		}
		fresh = append(fresh, record)
	}
	after := p.at
	if p.incomplete == nil {
		after.Resume = resume
	}
	if err := p.handle(fresh, after); err != nil {
		return err
	}
	p.at = after
	for _, h := range hashes {
		if len(p.current) < maxHandled {
			p.current[h] = true
		}
		if len(p.memory.handled) < maxHandled {
			p.memory.handled[h] = true
		}
	}
	return nil
}

// withDetails returns a record with the response to its further request, if the API has one.
func (p *poll) withDetails(ctx context.Context, record json.RawMessage) (json.RawMessage, error) {
	d := p.API.Details
	if _, isObject := fieldsOf(record); d == nil || !isObject {
		return record, nil
	}
	r, err := p.build(d.Request, record)
	if err != nil {
		return nil, err
	}
	response, err := p.send(ctx, r, p.incomplete == nil) // a broken route must not delay each record
	if status, ok := errors.AsType[*httpfetch.StatusError](err); ok && status.Code == http.StatusNotFound {
		return record, nil // it was deleted meanwhile
	}
	if err != nil {
		return nil, fmt.Errorf("reading the details of a record: %w", err)
	}
	details := fieldAt(response, d.From)
	if !json.Valid(details) {
		return record, nil // it has none
	}
	return withField(record, d.Into, details)
}
