package feed

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"io"
	"net/url"
	"regexp"
	"strings"

	"github.com/auroramesh/auroramesh/shared/fault"
)

// Limits of a TAXII collection, in case that a server never ends the list.
const (
	maxPages      = 10_000
	maxCollection = 4 * maxFile // bytes
)

var collectionPath = regexp.MustCompile(`/collections/([^/.]+|[^/]+/|[^/]+/objects/?)$`)

// isCollection reports whether the location is the URL of a TAXII collection.
func (s Source) isCollection() bool { return s.isURL() && collectionPath.MatchString(s.path()) }

// maxReadings is the number of times that a collection is read from its first page.
const maxReadings = 3

var errLostPage = errors.New("a page has failed, and the server may have skipped it")

// readTAXII reads all indicators of a TAXII 2.1 collection. It always reads the whole collection, because a request
// for changes does not show the objects that were deleted from it.
func (s Source) readTAXII(ctx context.Context) (List, error) {
	for range maxReadings {
		if list, err := s.readPages(ctx); !errors.Is(err, errLostPage) {
			return list, err
		}
	}
	return List{}, fault.New(fault.Unavailable, "%s was read %d times, but each time %v", s.Name(), maxReadings,
		errLostPage)
}

// envelope is a page of a collection, without its objects.
type envelope struct {
	More bool   `json:"more"`
	Next string `json:"next"`
	size int
}

var (
	// errorField matches the fields of an error message of TAXII, and of a gateway in front of the server.
	errorField = regexp.MustCompile(`^(http_status|errors?|error_(id|code))$`)
	// messageField matches the fields that show an error if the list of objects is empty.
	messageField = regexp.MustCompile(`^(title|description|details?|message)$`)
	// envelopeField matches the fields that a page without objects can have.
	envelopeField = regexp.MustCompile(`^(more|next|type|id|spec_version|x_.*)$`)
	// noProblem matches the values with which a field reports nothing.
	noProblem = regexp.MustCompile(`^(null|false|0|""|"?200"?|\[\s*\]|\{\s*\})$`)
)

// readPage gives the objects of a page to r. An error message must not pass as the last page.
func (s Source) readPage(body io.Reader, r *stixReader) (page envelope, err error) {
	c, err := s.newContent(body)
	if err != nil {
		return page, err
	}
	j := newJSONStream(c)
	if t, err := j.token(); t != json.Delim('{') {
		return page, cmp.Or(err, j.unexpected("a page"))
	}
	var hasList, hasObjects, hasError, hasMessage, hasOther bool
	rest, err := j.fields(func(name string) (json.RawMessage, error) {
		if name == "objects" {
			hasList = true
			return nil, j.elements(name, func(data json.RawMessage) error {
				hasObjects = true
				return r.add(data)
			})
		}
		value, err := j.raw()
		if !noProblem.Match(value) {
			hasError, hasOther = hasError || errorField.MatchString(name), hasOther || !envelopeField.MatchString(name)
			hasMessage = hasMessage || messageField.MatchString(name)
		}
		return value, err
	})
	switch page.size = int(j.size); {
	case err != nil:
		return page, err
	case hasError || hasMessage && !hasObjects || hasOther && !hasList:
		return page, fault.New(fault.Unavailable, "%s returned an error instead of a page: %.200q", s.Name(),
			s.secretHider().Replace(string(rest)))
	}
	err = cmp.Or(j.checkEnd(), decode(rest, s.Name(), &page))
	return page, err
}

// readPages reads a collection from its first page.
//
// Some servers use one value of next for all pages, and advance with each request. After a lost response, they answer
// the repeated request with the following page. So the error is errLostPage if a request with next was repeated, unless
// the server is known to give each page its own value.
func (s Source) readPages(ctx context.Context) (List, error) {
	base, err := url.Parse(s.Location)
	if err != nil || !s.isURL() {
		return List{}, fault.New(fault.Invalid, "%s is not a valid URL", s.Name())
	}
	if base.Path = strings.TrimSuffix(base.Path, "/") + "/"; !strings.HasSuffix(base.Path, "/objects/") {
		base.Path += "objects/"
	}
	query := base.Query()
	query.Set("match[type]", "indicator,marking-definition")
	query.Set("limit", "1000")
	reader := s.newSTIXReader()
	seen, size := map[[sha256.Size]byte]bool{}, 0
	namesPages := false
	for pages := 0; pages < maxPages && size < maxCollection; pages++ {
		base.RawQuery = query.Encode()
		var page envelope
		hash := sha256.New()
		response, err := s.get(ctx, base.String(), "application/taxii+json;version=2.1", func(body io.Reader) (err error) {
			hash.Reset()
			page, err = s.readPage(io.TeeReader(body, hash), reader) // it ignores repeated indicators
			return err
		})
		if err != nil {
			return List{}, err
		}
		if sent := query.Get("next"); sent != "" {
			namesPages = namesPages || page.Next != "" && page.Next != sent
			if response.FollowsFault && !namesPages {
				return List{}, errLostPage
			}
		}
		if size += page.size; !page.More {
			return reader.finish(nil)
		}
		// The value of next may stay the same, so only a repeated page shows that the server makes no progress.
		last := response.Header.Get("X-TAXII-Date-Added-Last")
		sum := sha256.Sum256(hash.Sum([]byte(last)))
		switch {
		case seen[sum]:
			return List{}, fault.New(fault.Invalid, "%s announces a further page, but repeats an earlier one", s.Name())
		case page.Next != "":
			query.Set("next", page.Next)
		case last != "":
			query.Del("next")
			query.Set("added_after", last)
		default:
			return List{}, fault.New(fault.Invalid, "%s announces a further page, but does not say which", s.Name())
		}
		seen[sum] = true
	}
	return List{}, fault.New(fault.TooLarge, "%s has more than %d pages or %d bytes", s.Name(), maxPages, maxCollection)
}
