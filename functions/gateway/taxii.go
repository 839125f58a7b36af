package gateway

import (
	"encoding/json"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/stix"
)

// The paths of the TAXII 2.1 server. Clients send an API key as the password of HTTP basic authentication, which only
// these paths accept.
const (
	taxiiPath      = "/taxii2/"
	taxiiRoot      = taxiiPath + "mesh/"
	taxiiType      = "application/taxii+json;version=2.1"
	stixType       = "application/stix+json;version=2.1"
	collectionID   = "6f2c5f4e-3f0d-5f0a-8d6e-4a1b0c7d9e21"
	collectionPath = taxiiRoot + "collections/{id}/"
)

type taxiiCollection struct {
	ID          string   `json:"id"`
	Title       string   `json:"title"`
	Description string   `json:"description"`
	CanRead     bool     `json:"can_read"`
	CanWrite    bool     `json:"can_write"`
	MediaTypes  []string `json:"media_types"`
}

// registerTAXII registers the read-only TAXII 2.1 collection of the indicators of all sites.
func (g *gateway) registerTAXII(mux *routes) {
	collection := taxiiCollection{
		ID: collectionID, Title: "Indicators", Description: "Values for which all sites of the mesh watch", CanRead: true,
		MediaTypes: []string{stixType},
	}
	mux.HandleFunc("GET "+taxiiPath+"{$}", func(w http.ResponseWriter, r *http.Request) {
		scheme := "http://"
		if connOf(r).secure {
			scheme = "https://"
		}
		root := scheme + r.Host + taxiiRoot
		writeTAXII(w, http.StatusOK, map[string]any{
			"title": "auroramesh at " + g.site.Name, "default": root, "api_roots": []string{root},
		})
	})
	mux.HandleFunc("GET "+taxiiRoot+"{$}", func(w http.ResponseWriter, _ *http.Request) {
		writeTAXII(w, http.StatusOK, map[string]any{
			"title": "Mesh", "versions": []string{taxiiType}, "max_content_length": MaxBody,
		})
	})
	mux.HandleFunc("GET "+taxiiRoot+"collections/{$}", func(w http.ResponseWriter, _ *http.Request) {
		writeTAXII(w, http.StatusOK, map[string]any{"collections": []taxiiCollection{collection}})
	})
	known := func(next http.HandlerFunc) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			if r.PathValue("id") != collectionID {
				writeTAXIIError(w, fault.New(fault.NotFound, "unknown collection %q: use %s", r.PathValue("id"), collectionID))
				return
			}
			next(w, r)
		}
	}
	mux.HandleFunc("GET "+collectionPath+"{$}", known(func(w http.ResponseWriter, _ *http.Request) {
		writeTAXII(w, http.StatusOK, collection)
	}))
	mux.HandleFunc("GET "+collectionPath+"objects/{$}",
		known(g.taxiiPage(func(i federation.Indicator) any { return stix.ObjectOf(i) })))
	mux.HandleFunc("GET "+collectionPath+"manifest/{$}", known(g.taxiiPage(func(i federation.Indicator) any {
		o := stix.ObjectOf(i)
		return map[string]any{"id": o.ID, "date_added": i.Added, "version": o.Modified, "media_type": stixType}
	})))
}

// taxiiPage returns the handler for a page of the collection. Pages are in the order in which the indicators arrived at
// this site, and each arrival has a later time than the one before. So no page repeats or skips an object.
func (g *gateway) taxiiPage(item func(federation.Indicator) any) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		q, isEmpty, err := taxiiQuery(r)
		// With the scope alerts:read, the API shows the restricted values too.
		p, _ := access.PrincipalOf(r.Context())
		q.Labels = federation.OutsideAudience(p.May(access.AlertsRead)).Labels()
		if err != nil {
			writeTAXIIError(w, err)
			return
		}
		var page ask.List[federation.Indicator]
		if !isEmpty {
			if page, err = call(r.Context(), g, ask.ListIndicators, q); err != nil {
				if fault.Of(err).Code == fault.Internal {
					setCause(r.Context(), err)
				}
				writeTAXIIError(w, err)
				return
			}
		}
		envelope := map[string]any{}
		if len(page.Items) > 0 {
			objects := make([]any, len(page.Items))
			for n, i := range page.Items {
				objects[n] = item(i)
			}
			first, last := page.Items[0].Added, page.Items[len(page.Items)-1].Added
			envelope["objects"] = objects
			if page.More {
				envelope["more"], envelope["next"] = true, strconv.FormatInt(last.UnixMicro(), 10)
			}
			w.Header().Set("X-Taxii-Date-Added-First", taxiiTime(first))
			w.Header().Set("X-Taxii-Date-Added-Last", taxiiTime(last))
		}
		writeTAXII(w, http.StatusOK, envelope)
	}
}

func taxiiTime(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000000Z") }

// taxiiQuery converts the parameters of a TAXII request. isEmpty is set if no object of the collection can match them.
func taxiiQuery(r *http.Request) (q federation.IndicatorQuery, isEmpty bool, err error) {
	values := r.URL.Query()
	after := time.UnixMicro(0)
	q = federation.IndicatorQuery{
		Page: ask.Page{Limit: ask.MaxLimit}, State: federation.IndicatorsAll, Types: stix.Types(), After: &after,
	}
	var wrong fault.Fields
	if text := values.Get("limit"); text != "" {
		limit, err := strconv.Atoi(text)
		if err != nil || limit < 1 {
			wrong.Add("limit", text, "a whole number from 1")
		}
		q.Limit = min(limit, ask.MaxLimit)
	}
	if text := values.Get("added_after"); text != "" {
		if after, err = time.Parse(time.RFC3339Nano, text); err != nil {
			wrong.Add("added_after", text, "a time in RFC 3339, e.g. 2026-01-31T12:00:00Z")
		}
	}
	if text := values.Get("next"); text != "" {
		micros, err := strconv.ParseInt(text, 10, 64)
		if err != nil || micros < 0 {
			wrong.Add("next", text, "the value of next in the page before")
		}
		after = time.UnixMicro(micros)
	}
	matches := func(name string, ours ...string) bool {
		wanted := values.Get("match[" + name + "]")
		return wanted == "" || slices.ContainsFunc(strings.Split(wanted, ","), func(v string) bool {
			return slices.Contains(ours, v)
		})
	}
	if ids := values.Get("match[id]"); ids != "" {
		q.IDs = strings.Split(ids, ",")
	}
	// The collection has only the last version of each object.
	isEmpty = !matches("type", "indicator") || !matches("spec_version", "2.1") ||
		!matches("version", "last", "first", "all")
	return q, isEmpty, wrong.Err("invalid parameters")
}

func writeTAXII(w http.ResponseWriter, status int, v any) {
	data, err := json.Marshal(v)
	if err != nil {
		panic(err) // the values are texts, numbers and times
	}
	w.Header().Set("Content-Type", taxiiType)
	w.WriteHeader(status)
	_, _ = w.Write(data) // the client may be gone
}

// writeTAXIIError writes an error message of TAXII.
func writeTAXIIError(w http.ResponseWriter, err error) {
	f := fault.Of(err)
	status := f.Code.HTTPStatus()
	if f.Code == fault.Invalid {
		status = http.StatusBadRequest
	}
	details := map[string]string{}
	for _, field := range f.Fields {
		details[field.Name] = "use " + field.Allowed
	}
	writeTAXII(w, status, map[string]any{"title": f.Message, "http_status": strconv.Itoa(status), "details": details})
}
