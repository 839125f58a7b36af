package gateway

import (
	"context"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strconv"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// The tags that group the operations, in the order of the documentation.
const (
	tagAlerts    = "Alerts"
	tagMesh      = "Mesh"
	tagEvents    = "Events"
	tagFunctions = "Functions"
	tagLetters   = "Dead letters"
	tagAccess    = "Access"
	tagState     = "State of the site"
)

// answer is the output of an operation that returns one JSON value.
type answer[T any] struct{ Body T }

// api registers all operations on mux.
func (g *gateway) api(mux *routes, metrics prometheus.Gatherer) huma.API {
	registry := newRegistry()
	api := humago.New(mux, huma.Config{
		OpenAPI: &huma.OpenAPI{
			OpenAPI: "3.1.0",
			Info: &huma.Info{
				Title:   "Aurora federation mesh",
				Version: g.site.Version,
				Description: "The API of one site of the mesh: its alerts and those of its peers, the sites and links " +
					"that it knows, and a live stream of events.",
			},
			Servers:    []*huma.Server{{URL: "/", Description: "the site that serves this document"}},
			Components: &huma.Components{Schemas: registry, SecuritySchemes: securitySchemes},
			Tags: []*huma.Tag{
				{Name: tagAlerts, Description: "The alert queue of the site."},
				{Name: tagCases, Description: "Investigations on which several sites work together."},
				{Name: tagIndicators, Description: "Values for which all sites watch."},
				{Name: tagMesh, Description: "The sites of the mesh and the links between them, as this site sees them."},
				{Name: tagEvents, Description: "A live stream of changes."},
				{Name: tagFunctions, Description: "The built-in functions of the site, and your own."},
				{Name: tagLetters, Description: "Messages that functions of the site could not process."},
				{Name: tagAccess, Description: "API keys and the audit log."},
				{Name: tagState, Description: "Health and metrics for monitoring."},
			},
		},
		Formats:       map[string]huma.Format{"application/json": jsonFormat, "json": jsonFormat},
		DefaultFormat: "application/json",
	})
	api.UseMiddleware(strictParams(api))
	g.registerAlerts(api)
	g.registerExport(api)
	g.registerIngest(api)
	g.registerHEC(mux, api)
	g.registerQueries(api)
	g.registerSearch(api)
	g.registerReports(api)
	g.registerTimeline(api)
	g.registerErasures(api)
	g.registerCases(api)
	g.registerFiles(api)
	g.registerMutes(api)
	g.registerIndicators(api)
	g.registerIndicatorValues(api)
	g.registerSharing(api)
	g.registerPolicy(api)
	g.registerTrust(api)
	g.registerDrills(api)
	g.registerMesh(api)
	g.registerMeshItems(api)
	g.registerEvents(api)
	g.registerFunctions(api)
	g.registerDeadLetters(api)
	g.registerAccess(api)
	g.registerPeople(api)
	g.registerCertificates(api)
	g.registerNotifications(api)
	g.registerSources(api)
	if g.Links != nil {
		metrics = g.Links.Gatherer(g.bus, g.functions)
	}
	g.registerProblems(api)
	g.registerState(api, promhttp.HandlerFor(metrics, promhttp.HandlerOpts{}))
	describeSchemas(registry)
	for _, path := range api.OpenAPI().Paths {
		for _, op := range operations(path) {
			describeProblems(op)
			describeHeaders(op)
		}
	}
	return api
}

// operation returns an operation with the properties that all operations share.
func operation(method, path, id, tag, summary, description string, errors ...int) huma.Operation {
	rule := routeRules[method+" "+path]
	common := []int{http.StatusUnprocessableEntity, http.StatusServiceUnavailable, http.StatusGatewayTimeout}
	return huma.Operation{
		Method: method, Path: path, OperationID: id, Tags: []string{tag},
		Summary: summary, Description: description + rule.requirement(),
		Errors:             slices.Concat(rule.errors(), common, errors),
		Security:           rule.security(),
		SkipValidateParams: true, // strictParams validates them
	}
}

// securitySchemes describe how a client authenticates, if the site requires it.
var securitySchemes = map[string]*huma.SecurityScheme{
	"bearer": {Type: "http", Scheme: "bearer",
		Description: "An API key, or an access token of the OIDC issuer of the site. " +
			"A sensor on the machine of the site needs none by default"},
	"apiKey": {Type: "apiKey", In: "header", Name: "X-API-Key", Description: "An API key"},
	"basic": {Type: "http", Scheme: "basic",
		Description: "An API key with only the scope alerts:raise as the password, with any user name"},
	"splunk": {Type: "apiKey", In: "header", Name: "Authorization",
		Description: "The word Splunk, a space, and an API key with only the scope alerts:raise"},
	"url": {Type: "apiKey", In: "query", Name: keyParam, Description: "An API key with only the scope alerts:raise"},
}

// security returns the alternative ways to authenticate for the route, or an empty list for a public one.
func (r routeRule) security() []map[string][]string {
	if r.public {
		return []map[string][]string{}
	}
	if r.scope == access.AlertsRaise {
		return []map[string][]string{{"bearer": {}}, {"apiKey": {}}, {"basic": {}}, {"splunk": {}}, {"url": {}}}
	}
	return []map[string][]string{{"bearer": {}}, {"apiKey": {}}}
}

// describeHeaders adds the headers that every response of an operation can have.
func describeHeaders(op *huma.Operation) {
	for status, r := range op.Responses {
		if r.Headers == nil {
			r.Headers = map[string]*huma.Param{}
		}
		r.Headers[requestIDHeader] = &huma.Param{
			Description: "ID of the request, which the log of the site contains", Schema: &huma.Schema{Type: huma.TypeString},
		}
		if status == strconv.Itoa(http.StatusTooManyRequests) || status == strconv.Itoa(http.StatusServiceUnavailable) {
			r.Headers["Retry-After"] = &huma.Param{
				Description: "Seconds after which the request can succeed",
				Schema:      &huma.Schema{Type: huma.TypeInteger, Minimum: new(1.0)},
			}
		}
	}
}

// describeProblems sets the description of each error response to the title of its problem.
func describeProblems(op *huma.Operation) {
	for status, r := range op.Responses {
		code, err := strconv.Atoi(status)
		if _, problem := r.Content[problemType]; err == nil && problem {
			r.Description = codeOf(code).Title()
		}
	}
}

// registered returns the operation that is registered for a method and path, so that its documentation can be changed.
func registered(api huma.API, method, path string) *huma.Operation {
	return operations(api.OpenAPI().Paths[path])[method]
}

// operations returns the operations of a path by method.
func operations(p *huma.PathItem) map[string]*huma.Operation {
	all := map[string]*huma.Operation{
		http.MethodGet: p.Get, http.MethodPost: p.Post, http.MethodPut: p.Put, http.MethodPatch: p.Patch,
		http.MethodDelete: p.Delete,
	}
	maps.DeleteFunc(all, func(_ string, op *huma.Operation) bool { return op == nil })
	return all
}

// pageParams returns the parameters that select a page of a list, see [params.page].
func pageParams() []*huma.Param {
	return []*huma.Param{
		{
			Name: "skip", In: "query", Description: "Number of items to skip",
			Schema: &huma.Schema{Type: huma.TypeInteger, Minimum: new(0.0), Maximum: new(float64(ask.MaxSkip)), Default: 0},
		},
		{
			Name: "limit", In: "query", Description: "Maximum number of items to return",
			Schema: &huma.Schema{
				Type: huma.TypeInteger, Minimum: new(1.0), Maximum: new(float64(ask.MaxLimit)), Default: ask.DefaultLimit,
			},
		},
	}
}

// listParams returns the parameters that select a page of a list whose positions are the IDs of its items, see
// [params.listPage].
func listParams() []*huma.Param {
	return append(pageParams(), &huma.Param{
		Name: "after", In: "query", Description: "Value of next from the previous page. Do not combine it with skip",
		Schema: &huma.Schema{Type: huma.TypeString, MaxLength: new(federation.MaxAsset)},
	})
}

// encoded holds a value of type T as the JSON that a function has returned. It saves decoding the value and encoding it
// again, which would take most of the time of a frequent request.
type encoded[T any] struct{ json.RawMessage }

func (e encoded[T]) bytes() []byte { return e.RawMessage }

// jsonFormat writes responses. It copies values of type [encoded] unchanged.
var jsonFormat = huma.Format{
	Unmarshal: huma.DefaultJSONFormat.Unmarshal,
	Marshal: func(w io.Writer, v any) error {
		if e, ok := v.(interface{ bytes() []byte }); ok {
			_, err := w.Write(e.bytes())
			return err
		}
		return huma.DefaultJSONFormat.Marshal(w, v)
	},
}

// Schema implements huma.SchemaProvider.
func (encoded[T]) Schema(r huma.Registry) *huma.Schema {
	return r.Schema(reflect.TypeFor[T](), true, "")
}

// callEncoded calls an endpoint like [call], but does not decode the reply.
func callEncoded[Req, Res any](
	ctx context.Context, g *gateway, e ask.Endpoint[Req, Res], req Req,
) (encoded[Res], error) {
	ctx, cancel := withCallTimeout(ctx)
	defer cancel()
	data, err := function.AskEncoded(ctx, g.bus, g.site.ID, e, req)
	return encoded[Res]{data}, err
}

// reply converts the result of a function call to the output of an operation.
func reply[T any](value T, err error) (*answer[T], error) {
	if err != nil {
		return nil, err
	}
	return &answer[T]{value}, nil
}

// replyList converts a list like [reply]. An empty list becomes [] in JSON, not null.
func replyList[T any](list ask.List[T], err error) (*answer[ask.List[T]], error) {
	if list.Items == nil {
		list.Items = []T{}
	}
	return reply(list, err)
}

// getTopology gets the topology once for a batch of requests. All requests arrived before this call, so none of them
// gets an outdated topology.
func (g *gateway) getTopology(ctx context.Context, batch []ask.None) ([]encoded[federation.Topology], error) {
	t, err := callEncoded(ctx, g, ask.Topology, ask.None{})
	return slices.Repeat([]encoded[federation.Topology]{t}, len(batch)), err
}

func (g *gateway) registerMesh(api huma.API) {
	op := operation(http.MethodGet, "/api/v1/sites", "list-sites", tagMesh, "List sites",
		"Returns all sites that this site knows, including itself.")
	op.Parameters = listParams()
	huma.Register(api, op, func(ctx context.Context, in *params) (*answer[ask.List[federation.Site]], error) {
		return replyList(call(ctx, g, ask.Sites, in.listPage()))
	})

	op = operation(http.MethodDelete, "/api/v1/sites/{id}", "forget-site", tagMesh, "Delete a site",
		"Deletes a site that was removed from the mesh, and the link to it, and returns the site as it was. Its alerts stay. "+
			"Its indicators end at this site. A site that still sends heartbeats "+
			"appears again.", http.StatusNotFound, http.StatusConflict)
	forward(g, api, op, ask.ForgetSite, func(r *ask.SiteQuery) []binding {
		return []binding{bind(&r.Site, siteInPath("id", "ID of the site"))}
	})

	op = operation(http.MethodGet, "/api/v1/system/topology", "get-topology", tagMesh, "Show the topology",
		"Returns the sites of the mesh and the links between them, as this site sees them now.")
	huma.Register(api, op, func(ctx context.Context, _ *struct{}) (*answer[encoded[federation.Topology]], error) {
		ctx, cancel := withCallTimeout(ctx)
		defer cancel()
		return reply(g.topology.do(ctx, ask.None{}))
	})

	op = operation(http.MethodGet, "/api/v1/federation/deliveries", "list-deliveries", tagMesh, "Show deliveries",
		"Returns, for each peer and direction, how many alerts were shared and how many are stored. If a peer does not "+
			"respond within two seconds, it is marked as not reachable, and only the figures of this site are returned.")
	forwardEmpty(g, api, op, ask.Deliveries)

	op = operation(http.MethodGet, "/api/v1/links/{id}/history", "get-link-history", tagMesh, "Show the history of a link",
		"Returns the status changes of a link, newest first, and how long it was healthy, degraded and down.",
		http.StatusNotFound)
	op.Parameters = append(linkIDParam(), &huma.Param{
		Name: "hours", In: "query", Description: "Length of the period until now in hours",
		Schema: &huma.Schema{
			Type: huma.TypeInteger, Minimum: new(1.0), Maximum: new(float64(ask.MaxHistoryHours)),
			Default: ask.DefaultHistoryHours,
		},
	})
	huma.Register(api, op, func(ctx context.Context, in *params) (*answer[federation.History], error) {
		return reply(call(ctx, g, ask.LinkHistory, ask.HistoryOf{LinkID: in.text("id"), Hours: in.number("hours")}))
	})

	op = operation(http.MethodPut, "/api/v1/system/agents", "set-agents", tagMesh, "Set the agent counts",
		"Sets the number of endpoint agents at this site. Heartbeats send it to the peers.")
	forwardBody(g, api, op, ask.SetAgents, map[string]*huma.Example{
		"counts": {Summary: "120 agents, 118 of them online", Value: federation.Agents{Total: 120, Online: 118}},
	})
}
