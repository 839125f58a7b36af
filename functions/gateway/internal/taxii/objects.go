package taxii

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/indicator/stix"
	"github.com/auroramesh/auroramesh/internal/sharing/label"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// stixTime is the layout of the version of a STIX object.
const stixTime = "2006-01-02T15:04:05.000Z"

// object is an object of the collection. The collection has only the last version of each object.
type object struct {
	id             string
	added, version time.Time
	content        any
}

// tlpMarkings are the marking definitions of TLP 2.0 to which the indicators refer, as OASIS has published them. They
// are the oldest objects of the collection.
var tlpMarkings = func() (all []object) {
	const extension = "extension-definition--60a3c5c5-0d10-413e-aab3-9e08dde9e88d"
	created := time.Date(2022, 10, 1, 0, 0, 0, 0, time.UTC)
	for n, t := range federation.TLPs() {
		id := label.STIXID(t)
		all = append(all, object{id, created.Add(time.Duration(n) * time.Second), created, map[string]any{
			"type": "marking-definition", "spec_version": "2.1", "id": id, "created": created.Format(stixTime),
			"name": t.Mark(), "extensions": map[string]any{
				extension: map[string]any{"extension_type": "property-extension", "tlp_2_0": t},
			},
		}})
	}
	return all
}()

func (o object) asObject() any  { return o.content }
func (o object) asVersion() any { return o.version.Format(stixTime) }

func (o object) asManifest() any {
	return map[string]any{"id": o.id, "date_added": formatTime(o.added), "version": o.asVersion(), "media_type": stixType}
}

// filter contains the parameters of a request for objects. An empty list matches all objects.
type filter struct {
	after                              time.Time
	limit                              int
	ids, types, specVersions, versions []string
}

func parseFilter(values url.Values) (filter, error) {
	list := func(name string) []string {
		return strings.FieldsFunc(values.Get("match["+name+"]"), func(r rune) bool { return r == ',' })
	}
	f := filter{
		after: time.UnixMicro(0), limit: ask.MaxLimit,
		ids: list("id"), types: list("type"), specVersions: list("spec_version"), versions: list("version"),
	}
	var wrong fault.Fields
	if text := values.Get("limit"); text != "" {
		limit, err := strconv.Atoi(text)
		if err != nil || limit < 1 {
			wrong.Add("limit", text, "a whole number from 1")
		}
		f.limit = min(limit, ask.MaxLimit)
	}
	if text := values.Get("added_after"); text != "" {
		after, err := time.Parse(time.RFC3339Nano, text)
		if err != nil {
			wrong.Add("added_after", text, "a time in RFC 3339, e.g. 2026-01-31T12:00:00Z")
		}
		if after.After(f.after) { // the store accepts no time before 1970
			f.after = after
		}
	}
	if text := values.Get("next"); text != "" {
		micros, err := strconv.ParseInt(text, 10, 64)
		if err != nil || micros < 0 {
			wrong.Add("next", text, "the value of next in the page before")
		}
		f.after = time.UnixMicro(micros)
	}
	return f, wrong.Err("invalid parameters")
}

func isEmptyOrContains(list []string, value string) bool {
	return len(list) == 0 || slices.Contains(list, value)
}

func (f filter) matchesType(kind string) bool {
	return isEmptyOrContains(f.types, kind) && isEmptyOrContains(f.specVersions, "2.1")
}

func (f filter) matches(o object) bool {
	kind, _, _ := strings.Cut(o.id, "--")
	return o.added.After(f.after) && f.matchesType(kind) && isEmptyOrContains(f.ids, o.id) &&
		(len(f.versions) == 0 || slices.ContainsFunc(f.versions, func(v string) bool {
			at, err := time.Parse(time.RFC3339Nano, v)
			return v == "last" || v == "first" || v == "all" || err == nil && at.Equal(o.version)
		}))
}

// objects returns a page of the objects that match a filter, and whether more can follow. Pages are in the order
// in which the objects arrived at this site, and each arrival has a later time than the one before. So no page repeats
// or skips an object.
func (s Server) objects(ctx context.Context, f filter) (found []object, more bool, err error) {
	for _, o := range tlpMarkings {
		if f.matches(o) {
			found = append(found, o)
		}
	}
	q := federation.IndicatorQuery{
		Page: ask.Page{Limit: f.limit}, State: federation.IndicatorsAll, Types: stix.Types(), IDs: f.ids, After: &f.after,
	}
	if len(f.versions) > 0 { // the store does not apply this filter, so a page can have few matches
		q.Limit = ask.MaxLimit
	}
	for more = f.matchesType("indicator"); more && len(found) < f.limit; {
		page, err := s.Indicators(ctx, q)
		if err != nil {
			return nil, false, err
		}
		for _, i := range page.Items {
			content := stix.ObjectOf(i)
			if o := (object{content.ID, i.Added, content.Modified, content}); f.matches(o) {
				found = append(found, o)
			}
			q.After = &i.Added
		}
		more = page.More
	}
	return found[:min(len(found), f.limit)], more || len(found) > f.limit, nil
}

// requestedObjects returns the page for a request to the collection, or to one of its objects.
func (s Server) requestedObjects(r *http.Request) (found []object, more bool, err error) {
	f, err := parseFilter(r.URL.Query())
	if err != nil {
		return nil, false, err
	}
	id := r.PathValue("object")
	if id == "" {
		return s.objects(r.Context(), f)
	}
	found, _, err = s.objects(r.Context(), filter{after: time.UnixMicro(0), limit: 1, ids: []string{id}})
	if err == nil && len(found) == 0 {
		err = fault.New(fault.NotFound, "unknown object %q", id)
	}
	return slices.DeleteFunc(found, func(o object) bool { return !f.matches(o) }), false, err
}

// pageHandler returns the handler that writes a page of objects as the list with the given name.
func (s Server) pageHandler(name string, item func(object) any) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		found, more, err := s.requestedObjects(r)
		if err != nil {
			if fault.Of(err).Code == fault.Internal {
				s.OnInternalError(r.Context(), err)
			}
			writeError(w, err)
			return
		}
		envelope := map[string]any{}
		if len(found) > 0 {
			items := make([]any, len(found))
			for n, o := range found {
				items[n] = item(o)
			}
			first, last := found[0].added, found[len(found)-1].added
			envelope[name] = items
			if more {
				envelope["more"], envelope["next"] = true, strconv.FormatInt(last.UnixMicro(), 10)
			}
			w.Header().Set("X-Taxii-Date-Added-First", formatTime(first))
			w.Header().Set("X-Taxii-Date-Added-Last", formatTime(last))
		}
		write(w, http.StatusOK, envelope)
	}
}

func formatTime(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000000Z") }
