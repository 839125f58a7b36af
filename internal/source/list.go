package source

import (
	"context"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/internal/indicator/feed"
	"github.com/auroramesh/auroramesh/internal/indicator/indicatorimport"
	"github.com/auroramesh/auroramesh/internal/kit/cafile"
	"github.com/auroramesh/auroramesh/internal/kit/retryafter"
	"github.com/auroramesh/auroramesh/internal/sharing/label"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// downloadTimeout limits the time for reading a list.
const downloadTimeout = 10 * time.Minute

// Download is the result of reading a list of indicators.
type Download struct {
	feed.List
	// Import is the request that imports the list.
	Import ask.IndicatorImport
	// ETag identifies this version of the list. It is empty if the list has none, or if several files were read.
	ETag string
	// IsUnchanged is set if the list still has the given ETag. The other fields are then empty.
	IsUnchanged bool
	// Pause is set together with an error if the server wants no request for this time.
	Pause time.Duration
}

// Download reads the list of a source of indicators, unless it still has the given ETag, which may be empty. It returns
// an error if the result is unlikely to be the list. The cache can be nil. indicators lists those of the site.
func (s Source) Download(ctx context.Context, etag string, cache *feed.Cache, indicators indicatorimport.Lister,
	now time.Time) (d Download, err error) {
	transport, header, err := s.connection()
	if err != nil {
		return d, err
	}
	defer transport.CloseIdleConnections()
	ctx, cancel := context.WithTimeout(ctx, downloadTimeout)
	defer cancel()
	watched := &watchedTransport{RoundTripper: transport, ifNoneMatch: etag}
	d.List, err = feed.Source{
		Location: s.Indicators, Format: s.Format, Column: s.Column, Client: &http.Client{Transport: watched}, Now: now,
		MaxAge: s.MaxAge.Duration(), AllAttributes: s.AllAttributes, KeepAllowed: s.KeepAllowed, Cache: cache,
	}.WithMarkings(label.ParseMarkings(new(fault.Fields), s.Markings)).WithHeader(header).
		WithStored(indicatorimport.Stored(ctx, indicators, s.Name)).Read(ctx)
	switch {
	case watched.isUnchanged:
		return Download{IsUnchanged: true}, nil
	case err != nil:
		return Download{Pause: watched.pause}, settingsError{cafile.WithRemedy(err, "ca_file")}
	case len(d.Rejected) > len(d.Items)+d.Skipped: // such as an error page that names a domain
		return d, fault.New(fault.Invalid, "%s has more invalid lines (%d) than values (%d); nothing was changed",
			s.Location(), len(d.Rejected), len(d.Items)+d.Skipped)
	case watched.files == 1:
		d.ETag = watched.etag
	}
	d.Import, err = indicatorimport.Request(d.List, s.Location())
	if d.Import.List, d.Import.TLP, d.Import.Private = s.Name, s.TLP, s.Private; s.Until != 0 {
		d.Import.Until = new(now.Add(s.Until.Duration()))
	}
	return d, err
}

// FlagsAsSettings replaces the flags of an import with the settings of a source.
var FlagsAsSettings = strings.NewReplacer("--keep-allowed", "keep_allowed: true", "--all-attributes",
	"all_attributes: true", "--max-age", "max_age", "--format ", "format: ", "with --column", "with the field column",
	"--column", "column:")

// settingsError is an error of an import that names the settings of a source instead of flags.
type settingsError struct{ error }

func (e settingsError) Error() string { return FlagsAsSettings.Replace(e.error.Error()) }

func (e settingsError) Unwrap() error { return e.error }

// watchedTransport makes requests conditional, and notes what the responses say about caching and pauses.
type watchedTransport struct {
	http.RoundTripper
	ifNoneMatch string

	mu          sync.Mutex
	files       int
	etag        string
	isUnchanged bool
	pause       time.Duration
}

// RoundTrip implements [http.RoundTripper].
func (t *watchedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	t.mu.Lock()
	isConditional := t.ifNoneMatch != "" && t.files == 0
	t.mu.Unlock()
	if isConditional {
		r = r.Clone(r.Context())
		r.Header.Set("If-None-Match", t.ifNoneMatch)
	}
	response, err := t.RoundTripper.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	switch response.StatusCode {
	case http.StatusOK:
		t.files, t.etag = t.files+1, response.Header.Get("ETag")
	case http.StatusNotModified:
		t.isUnchanged = isConditional
	case http.StatusTooManyRequests, http.StatusServiceUnavailable:
		t.pause, _ = retryafter.Of(response.Header, time.Now())
	}
	return response, nil
}
