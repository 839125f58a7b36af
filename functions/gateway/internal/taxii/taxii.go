// Package taxii serves the indicators of all sites as a read-only collection of TAXII 2.1.
package taxii

import (
	"context"
	"encoding/json"
	"net/http"
	"strconv"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Server answers the requests of TAXII clients. The gateway has authenticated them.
type Server struct {
	SiteName string
	MaxBody  int // in bytes
	// Indicators returns a page of the indicators that the client of ctx may read.
	Indicators func(ctx context.Context, q federation.IndicatorQuery) (ask.List[federation.Indicator], error)
	// Origin returns the scheme and the host with which a client has reached the site.
	Origin func(*http.Request) string
	// OnInternalError gets the cause of an error that the client must not see.
	OnInternalError func(context.Context, error)
}

// Path begins the paths of all routes.
const Path = "/taxii2/"

const (
	rootPath       = Path + "mesh/"
	taxiiType      = "application/taxii+json;version=2.1"
	stixType       = "application/stix+json;version=2.1"
	collectionID   = "6f2c5f4e-3f0d-5f0a-8d6e-4a1b0c7d9e21"
	collectionPath = rootPath + "collections/{id}/"
)

type collectionInfo struct {
	ID          string   `json:"id"`
	Title       string   `json:"title"`
	Description string   `json:"description"`
	CanRead     bool     `json:"can_read"`
	CanWrite    bool     `json:"can_write"`
	MediaTypes  []string `json:"media_types"`
}

// Register calls handle with each route.
func (s Server) Register(handle func(string, func(http.ResponseWriter, *http.Request))) {
	collection := collectionInfo{
		ID: collectionID, Title: "Indicators", Description: "Values for which all sites of the mesh watch", CanRead: true,
		MediaTypes: []string{stixType},
	}
	handle("GET "+Path+"{$}", func(w http.ResponseWriter, r *http.Request) {
		root := s.Origin(r) + rootPath
		write(w, http.StatusOK, map[string]any{
			"title": "auroramesh at " + s.SiteName, "default": root, "api_roots": []string{root},
		})
	})
	handle("GET "+rootPath+"{$}", func(w http.ResponseWriter, _ *http.Request) {
		write(w, http.StatusOK, map[string]any{
			"title": "Mesh", "versions": []string{taxiiType}, "max_content_length": s.MaxBody,
		})
	})
	handle("GET "+rootPath+"collections/{$}", func(w http.ResponseWriter, _ *http.Request) {
		write(w, http.StatusOK, map[string]any{"collections": []collectionInfo{collection}})
	})
	known := func(next http.HandlerFunc) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			if r.PathValue("id") != collectionID {
				writeError(w, fault.New(fault.NotFound, "unknown collection %q: use %s", r.PathValue("id"), collectionID))
				return
			}
			next(w, r)
		}
	}
	handle("GET "+collectionPath+"{$}", known(func(w http.ResponseWriter, _ *http.Request) {
		write(w, http.StatusOK, collection)
	}))
	objects := known(s.pageHandler("objects", object.asObject))
	handle("GET "+collectionPath+"objects/{$}", objects)
	handle("GET "+collectionPath+"objects/{object}/{$}", objects)
	handle("GET "+collectionPath+"objects/{object}/versions/{$}",
		known(s.pageHandler("versions", object.asVersion)))
	handle("GET "+collectionPath+"manifest/{$}", known(s.pageHandler("objects", object.asManifest)))
}

func write(w http.ResponseWriter, status int, v any) {
	data, err := json.Marshal(v)
	if err != nil {
		panic(err) // the values are texts, numbers and times
	}
	w.Header().Set("Content-Type", taxiiType)
	w.WriteHeader(status)
	_, _ = w.Write(data) // the client may be gone
}

// writeError writes an error message of TAXII.
func writeError(w http.ResponseWriter, err error) {
	f := fault.Of(err)
	status := f.Code.HTTPStatus()
	if f.Code == fault.Invalid {
		status = http.StatusBadRequest
	}
	details := map[string]string{}
	for _, field := range f.Fields {
		details[field.Name] = "use " + field.Allowed
	}
	message := map[string]any{"title": f.Message, "http_status": strconv.Itoa(status)}
	if len(details) > 0 {
		message["details"] = details
	}
	write(w, status, message)
}
