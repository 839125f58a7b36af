package feed

import (
	"context"
	"crypto/sha256"
	"encoding/json"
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

// readTAXII reads all indicators of a TAXII 2.1 collection.
func (s Source) readTAXII(ctx context.Context) (List, error) {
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
	var all []json.RawMessage
	seen, size := map[[sha256.Size]byte]bool{}, 0
	for pages := 0; pages < maxPages && size < maxCollection; pages++ {
		base.RawQuery = query.Encode()
		data, header, err := s.get(ctx, base.String(), "application/taxii+json;version=2.1")
		if err != nil {
			return List{}, err
		}
		if data, err = toText(data, s.Name()); err != nil {
			return List{}, err
		}
		var page struct {
			More    bool              `json:"more"`
			Next    string            `json:"next"`
			Objects []json.RawMessage `json:"objects"`
		}
		if err := decode(data, s.Name(), &page); err != nil {
			return List{}, err
		}
		if all, size = append(all, page.Objects...), size+len(data); !page.More {
			return s.readSTIX(all, nil)
		}
		// A server may use one value of next for all pages, so only a repeated page shows that it makes no progress.
		last := header.Get("X-TAXII-Date-Added-Last")
		sum := sha256.Sum256(append(data, last...))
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
