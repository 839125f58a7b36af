package gateway

import (
	"maps"
	"net/http"
	"slices"

	"github.com/auroramesh/auroramesh/shared/access"
)

// routeRule describes the permission that a route requires, and how the gateway treats its requests.
type routeRule struct {
	// scope is the scope that the principal must have. If it is empty, any authenticated principal may use the route.
	scope access.Scope
	// public allows requests without authentication. If a request is authenticated, its handler can still get the
	// principal.
	public bool
	// audited is set if the route changes something. Each of its requests then gets an audit record.
	audited bool
	// status is the HTTP status that the audit record contains for a successful request. 0 means 200.
	status int
	// streaming is set if the response has no end. The permission of the client is then checked again periodically.
	streaming bool
	// page is set for the pages of the console. They redirect people who are not signed in to the sign-in page.
	page bool
}

var (
	public        = routeRule{public: true}
	authenticated = routeRule{}
	// form is the rule of a form on a console page.
	form      = routeRule{scope: access.AlertsWrite, page: true, audited: true}
	adminForm = routeRule{scope: access.Admin, page: true, audited: true}
	// accountForm is the rule of a form with which a person of any role changes their own account.
	accountForm = routeRule{page: true, audited: true, status: http.StatusSeeOther}
)

func reads(s access.Scope) routeRule   { return routeRule{scope: s} }
func changes(s access.Scope) routeRule { return routeRule{scope: s, audited: true} }
func creates(s access.Scope) routeRule {
	return routeRule{scope: s, audited: true, status: http.StatusCreated}
}

// page returns the rule of a console page that requires the given scope.
func page(s access.Scope) routeRule { return routeRule{scope: s, page: true} }

// missingScope returns a scope that the route requires and p lacks, or "" if p may use the route. The pages and forms
// that change something also require alerts:read, because they show stored alerts, cases and rules.
func (r routeRule) missingScope(p access.Principal) access.Scope {
	switch {
	case r.scope != "" && !p.May(r.scope):
		return r.scope
	case r.page && r.scope != "" && r.scope != access.SitesRead && !p.May(access.AlertsRead):
		return access.AlertsRead
	}
	return ""
}

// routeRules holds the rule of every route of the API and the console. A route without a rule cannot be registered.
//
// Dead letters contain alerts, so they require the scopes of alerts. /metrics requires sites:read because it names
// sites and functions. /health is public, but returns its components only to principals with that scope.
var routeRules = map[string]routeRule{
	"GET /api/v1/alerts":                              reads(access.AlertsRead),
	"POST /api/v1/alerts":                             creates(access.AlertsRaise),
	"POST /api/v1/alerts/batch":                       changes(access.AlertsRaise),
	"GET /api/v1/alerts/export":                       {scope: access.AlertsRead, streaming: true},
	"GET /api/v1/alerts/groups":                       reads(access.AlertsRead),
	"POST /api/v1/alerts/status":                      changes(access.AlertsWrite),
	"GET /api/v1/alerts/{id}/related":                 reads(access.AlertsRead),
	"POST /api/v1/ingest":                             changes(access.AlertsRaise),
	"GET /api/v1/alerts/{id}":                         reads(access.AlertsRead),
	"PATCH /api/v1/alerts/{id}":                       changes(access.AlertsWrite),
	"GET /api/v1/alerts/{id}/deliveries":              reads(access.AlertsRead),
	"GET /api/v1/alerts/{id}/occurrences":             reads(access.AlertsRead),
	"GET /api/v1/alerts/{id}/assets":                  reads(access.AlertsRead),
	"GET /api/v1/alerts/{id}/timeline":                reads(access.AlertsRead),
	"POST /api/v1/alerts/{id}/timeline":               creates(access.AlertsWrite),
	"POST /api/v1/erasures":                           creates(access.Admin),
	"GET /api/v1/erasures/{id}":                       reads(access.Admin),
	"GET /api/v1/cases":                               reads(access.AlertsRead),
	"POST /api/v1/cases":                              creates(access.AlertsWrite),
	"GET /api/v1/cases/{id}":                          reads(access.AlertsRead),
	"GET /api/v1/cases/{id}/values":                   reads(access.AlertsRead),
	"POST /api/v1/cases/{id}/indicators":              creates(access.AlertsWrite),
	"POST /api/v1/cases/{id}/timeline":                creates(access.AlertsWrite),
	"POST /api/v1/files":                              creates(access.AlertsWrite),
	"GET /api/v1/files/{sha256}":                      {scope: access.AlertsRead, streaming: true},
	"GET /api/v1/search":                              reads(access.AlertsRead),
	"GET /api/v1/reports/shift":                       reads(access.AlertsRead),
	"GET /api/v1/notifications/targets":               reads(access.SitesRead),
	"GET /api/v1/mutes":                               reads(access.AlertsRead),
	"POST /api/v1/mutes":                              creates(access.AlertsWrite),
	"DELETE /api/v1/mutes/{id}":                       changes(access.AlertsWrite),
	"GET /api/v1/indicators":                          reads(access.AlertsRead),
	"GET /api/v1/indicators/values":                   {scope: access.IndicatorsRead, streaming: true},
	"POST /api/v1/indicators":                         creates(access.AlertsWrite),
	"POST /api/v1/indicators/import":                  changes(access.AlertsWrite),
	"POST /api/v1/indicators/withdraw":                changes(access.AlertsWrite),
	"GET /api/v1/deadletters":                         reads(access.AlertsRead),
	"GET /api/v1/deadletters/{id}":                    reads(access.AlertsRead),
	"POST /api/v1/deadletters/{id}/retry":             changes(access.AlertsWrite),
	"DELETE /api/v1/deadletters/{id}":                 changes(access.AlertsWrite),
	"GET /api/v1/events":                              {scope: access.AlertsRead, streaming: true},
	"GET /api/v1/sites":                               reads(access.SitesRead),
	"GET /api/v1/sites/{id}":                          reads(access.SitesRead),
	"DELETE /api/v1/sites/{id}":                       changes(access.Admin),
	"PUT /api/v1/problems/{id}/known":                 changes(access.Admin),
	"DELETE /api/v1/problems/{id}/known":              changes(access.Admin),
	"GET /api/v1/problems":                            reads(access.SitesRead),
	"GET /api/v1/system/topology":                     reads(access.SitesRead),
	"PUT /api/v1/system/agents":                       changes(access.Admin),
	"GET /api/v1/links":                               reads(access.SitesRead),
	"GET /api/v1/links/{id}":                          reads(access.SitesRead),
	"GET /api/v1/links/{id}/history":                  reads(access.SitesRead),
	"GET /api/v1/federation/deliveries":               reads(access.SitesRead),
	"GET /api/v1/federation/drills":                   reads(access.SitesRead),
	"POST /api/v1/federation/drills":                  creates(access.AlertsWrite), // a drill raises alerts
	"GET /api/v1/federation/trust":                    reads(access.SitesRead),
	"PUT /api/v1/federation/trust/{site}":             changes(access.Admin),
	"DELETE /api/v1/federation/trust/{site}":          changes(access.Admin),
	"POST /api/v1/sharing/preview":                    reads(access.AlertsRead), // nothing is stored
	"GET /api/v1/sharing/gates":                       reads(access.SitesRead),
	"PUT /api/v1/sharing/gates/{peer}/{direction}":    changes(access.SharingWrite),
	"PATCH /api/v1/sharing/gates/{peer}/{direction}":  changes(access.SharingWrite),
	"DELETE /api/v1/sharing/gates/{peer}/{direction}": changes(access.SharingWrite),
	"GET /api/v1/policy":                              reads(access.SitesRead),
	"POST /api/v1/policy":                             changes(access.SharingWrite),
	"POST /api/v1/policy/try":                         reads(access.SharingWrite), // nothing is changed
	"GET /api/v1/policy/files/{path}":                 {scope: access.SitesRead, streaming: true},
	"GET /api/v1/access/me":                           authenticated,
	"GET /api/v1/access/keys":                         reads(access.Admin),
	"POST /api/v1/access/keys":                        creates(access.Admin),
	"DELETE /api/v1/access/keys/{id}":                 changes(access.Admin),
	"GET /api/v1/access/audit":                        reads(access.Admin),
	"GET /api/v1/access/audit/verification":           reads(access.Admin),
	"GET /metrics":                                    reads(access.SitesRead),
	"GET /health":                                     public,
	"GET /health/live":                                public,
	"GET /health/ready":                               public,

	"GET /api/v1/functions":                   reads(access.SitesRead),
	"GET /api/v1/functions/{name}":            reads(access.SitesRead),
	"PUT /api/v1/functions/{name}":            changes(access.Admin),
	"DELETE /api/v1/functions/{name}":         {scope: access.Admin, audited: true, status: http.StatusNoContent},
	"POST /api/v1/functions/{name}/replay":    changes(access.Admin),
	"POST /api/v1/functions/{name}/calls":     {scope: access.AlertsWrite, audited: true, status: http.StatusAccepted},
	"GET /api/v1/functions/{name}/calls/{id}": reads(access.AlertsRead),
	"GET /api/v1/functions/{name}/releases":   reads(access.SitesRead),
	"POST /api/v1/functions/{name}/releases":  changes(access.Admin),
	"POST /api/v1/functions/{name}/rollback":  changes(access.Admin),
	"POST /api/v1/functions/{name}/withdraw":  changes(access.Admin),
	"GET /api/v1/functions/{name}/approval":   reads(access.Admin),
	"POST /api/v1/functions/{name}/approval":  changes(access.Admin),
	"GET /api/v1/functions/{name}/event":      reads(access.AlertsRead),
	"GET /api/v1/alerts/{id}/results":         reads(access.AlertsRead),

	"GET /api/v1/access/people":               reads(access.Admin),
	"POST /api/v1/access/people":              creates(access.Admin),
	"PATCH /api/v1/access/people/{name}":      changes(access.Admin),
	"DELETE /api/v1/access/people/{name}":     changes(access.Admin),
	"POST /api/v1/access/people/{name}/reset": changes(access.Admin),

	"GET /api/v1/federation/certificates":                   reads(access.SitesRead),
	"DELETE /api/v1/federation/certificates/{site}":         changes(access.Admin),
	"POST /api/v1/federation/invitations":                   creates(access.Admin),
	"POST /api/v1/sources/{name}/test":                      changes(access.Admin),
	"POST /api/v1/notifications/targets/{name}/test":        changes(access.Admin),
	"POST /api/v1/sharing/gates/{peer}/{direction}/preview": reads(access.AlertsRead),

	"GET /settings":                             page(""),
	"GET /assets/settings.js":                   public,
	"GET /settings/sites":                       page(access.SitesRead),
	"POST /settings/sites":                      adminForm,
	"POST /settings/sites/{name}/revoke":        adminForm,
	"GET /settings/people":                      page(access.Admin),
	"POST /settings/people":                     adminForm,
	"POST /settings/people/{name}/reset":        adminForm,
	"POST /settings/people/{name}/role":         adminForm,
	"POST /settings/people/{name}/remove":       adminForm,
	"GET /settings/keys":                        page(access.Admin),
	"POST /settings/keys":                       adminForm,
	"POST /settings/keys/{name}/replace":        adminForm,
	"POST /settings/keys/{name}/revoke":         adminForm,
	"GET /settings/problems":                    page(access.SitesRead),
	"POST /settings/problems/{id}/mark":         adminForm,
	"POST /settings/problems/{id}/unmark":       adminForm,
	"GET /settings/notifications":               page(access.SitesRead),
	"POST /settings/notifications/{name}/test":  adminForm,
	"POST /settings/sources/{name}/test":        adminForm,
	"GET /settings/sharing":                     page(access.SitesRead),
	"GET /settings/sharing/{peer}/{direction}":  page(access.SharingWrite),
	"POST /settings/sharing/{peer}/{direction}": {scope: access.SharingWrite, page: true, audited: true},
	"GET /settings/audit":                       page(access.Admin),

	"GET /api/v1/sources":          reads(access.SitesRead),
	"GET /api/v1/sources/rejected": reads(access.Admin),
	"GET /sources":                 page(access.SitesRead),
	"GET /sources/rejected":        page(access.Admin),

	"POST /services/collector":              changes(access.AlertsRaise),
	"POST /services/collector/1.0":          changes(access.AlertsRaise),
	"POST /services/collector/event":        changes(access.AlertsRaise),
	"POST /services/collector/event/1.0":    changes(access.AlertsRaise),
	"POST /services/collector/raw":          changes(access.AlertsRaise),
	"POST /services/collector/raw/1.0":      changes(access.AlertsRaise),
	"OPTIONS /services/collector/event/1.0": public,
	"GET /services/collector/health":        public,
	"GET /services/collector/health/1.0":    public,

	"GET /taxii2/{$}":                                reads(access.IndicatorsRead),
	"GET /taxii2/mesh/{$}":                           reads(access.IndicatorsRead),
	"GET /taxii2/mesh/collections/{$}":               reads(access.IndicatorsRead),
	"GET /taxii2/mesh/collections/{id}/{$}":          reads(access.IndicatorsRead),
	"GET /taxii2/mesh/collections/{id}/objects/{$}":  reads(access.IndicatorsRead),
	"GET /taxii2/mesh/collections/{id}/manifest/{$}": reads(access.IndicatorsRead),

	"GET /taxii2/mesh/collections/{id}/objects/{object}/{$}":          reads(access.IndicatorsRead),
	"GET /taxii2/mesh/collections/{id}/objects/{object}/versions/{$}": reads(access.IndicatorsRead),

	"GET /account":            page(""),
	"POST /account/password":  accountForm,
	"POST /account/factor":    accountForm,
	"POST /account/no-factor": accountForm,

	"GET /sign-in":            public,
	"POST /sign-in":           {public: true, audited: true, status: http.StatusSeeOther},
	"GET /sign-in/link":       public,
	"POST /sign-in/link":      {public: true, audited: true, status: http.StatusSeeOther},
	"GET /sign-in/owner":      {public: true, audited: true},
	"POST /sign-out":          {public: true, audited: true, status: http.StatusSeeOther},
	"GET /person":             public,
	"POST /person":            public, // it changes only a cookie of the browser
	"GET /sign-in/begin":      public,
	"GET /sign-in/callback":   {public: true, audited: true},
	"GET /styleguide":         public, // it shows example data only
	"GET /docs":               public,
	"GET /openapi.json":       public,
	"GET /openapi.yaml":       public,
	"GET /assets/style.css":   public,
	"GET /assets/icon.svg":    public,
	"GET /assets/console.css": public,
	"GET /assets/sans.woff2":  public,
	"GET /assets/mono.woff2":  public,
	"GET /assets/console.js":  public,
	"GET /assets/live.js":     public,
	"GET /assets/map.js":      public,
	"GET /assets/fold.js":     public,
	"GET /assets/question.js": public,
	"GET /assets/morph.js":    public,
	"GET /assets/queue.js":    public,
	"GET /assets/alert.js":    public,
	"GET /assets/mute.js":     public,
	"GET /assets/search.js":   public,
	"GET /assets/change.js":   public,
	"GET /assets/complete.js": public,
	"GET /assets/drafts.js":   public,
	"GET /assets/limit.js":    public,
	"GET /assets/keys.js":     public,
	"GET /assets/notify.js":   public,
	"GET /assets/report.css":  public,
	"GET /assets/record.js":   public,
	"GET /assets/zone.js":     public,

	"GET /{$}":                 page(""),
	"GET /mesh":                page(access.SitesRead),
	"GET /matrix":              page(access.SitesRead),
	"GET /wall":                page(access.SitesRead),
	"GET /alerts":              page(access.AlertsRead),
	"GET /alerts/campaigns":    page(access.AlertsRead),
	"GET /alerts/{id}":         page(access.AlertsRead),
	"GET /policy":              page(access.AlertsRead),
	"POST /policy":             {scope: access.SharingWrite, page: true, audited: true},
	"POST /policy/try":         page(access.SharingWrite), // nothing is changed
	"GET /mutes":               page(access.AlertsRead),
	"POST /mutes":              form,
	"GET /mutes/new":           page(access.AlertsWrite),
	"POST /mutes/delete":       form,
	"GET /erasures/new":        page(access.Admin),
	"POST /erasures":           adminForm,
	"GET /erasures/{id}":       page(access.Admin),
	"GET /search":              page(access.AlertsRead),
	"GET /work":                page(access.AlertsRead),
	"GET /report":              page(access.AlertsRead),
	"GET /links/{id}":          page(access.SitesRead),
	"GET /sites/{id}":          page(access.SitesRead),
	"GET /deliveries":          page(access.SitesRead),
	"GET /drills/{run}":        page(access.SitesRead),
	"POST /deliveries/letters": form,
	"GET /alerts/matching":     page(access.AlertsWrite),
	"POST /alerts/matching":    form,
	"POST /alerts/status":      form,
	"POST /alerts/timeline":    form,
	"GET /alerts/people":       page(access.AlertsWrite),
	"GET /alerts/{id}/edit":    page(access.AlertsWrite),
	"POST /alerts/{id}/edit":   form,
	"POST /alerts/evidence":    form,
	"GET /files/{sha256}":      {scope: access.AlertsRead, page: true, streaming: true},

	"GET /indicators":           page(access.AlertsRead),
	"POST /indicators":          form,
	"POST /indicators/withdraw": form,
	"POST /indicators/restore":  form,

	"POST /search":              page(access.AlertsRead), // nothing is changed
	"GET /assets/searchlist.js": public,

	"GET /assets/functions.js":         public,
	"GET /functions":                   page(access.SitesRead),
	"GET /functions/{name}/approval":   page(access.Admin),
	"POST /functions/{name}/approval":  adminForm,
	"POST /functions/calls":            form,
	"GET /functions/{name}/calls/{id}": page(access.AlertsRead),

	"GET /assets/case.js":     public,
	"GET /assets/upload.js":   public,
	"GET /cases":              page(access.AlertsRead),
	"POST /cases":             form,
	"GET /cases/new":          page(access.AlertsWrite),
	"GET /cases/{id}":         page(access.AlertsRead),
	"POST /cases/{id}":        form,
	"GET /cases/{id}/report":  page(access.AlertsRead),
	"GET /cases/{id}/export":  {scope: access.AlertsRead, page: true, streaming: true},
	"GET /cases/{id}/{form}":  page(access.AlertsWrite),
	"POST /cases/{id}/{form}": form,
}

// ChangingRoutes returns the patterns of the routes that change something, sorted.
func ChangingRoutes() []string {
	patterns := slices.Sorted(maps.Keys(routeRules))
	return slices.DeleteFunc(patterns, func(pattern string) bool { return !routeRules[pattern].audited })
}

// routes is a mux that only accepts routes with a rule in [routeRules].
type routes struct {
	*http.ServeMux
	patterns []string
}

func newRoutes() *routes { return &routes{ServeMux: http.NewServeMux()} }

// HandleFunc registers a route. It panics if the route has no rule in [routeRules].
func (m *routes) HandleFunc(pattern string, handler func(http.ResponseWriter, *http.Request)) {
	m.Handle(pattern, http.HandlerFunc(handler))
}

// Handle registers a route. It panics if the route has no rule in [routeRules].
func (m *routes) Handle(pattern string, handler http.Handler) {
	if _, ok := routeRules[pattern]; !ok {
		panic("the route " + pattern + " has no rule in routes.go") // every test finds this
	}
	m.patterns = append(m.patterns, pattern)
	m.ServeMux.Handle(pattern, handler)
}

// requirement returns the sentence about the required permission for the description of an operation.
func (r routeRule) requirement() string {
	switch {
	case r.public:
		return ""
	case r.scope == "":
		return " Requires any valid key or token."
	case r.scope == access.AlertsRaise:
		return " Requires the scope alerts:raise or alerts:write. With only alerts:raise, the response contains nothing " +
			"that the site has stored before, and no ID of an existing alert. Only such a key is also accepted as the " +
			"password of HTTP Basic, as Authorization: Splunk KEY, and in the query parameter " + keyParam + "."
	}
	return " Requires the scope " + string(r.scope) + "."
}

// errors returns the HTTP statuses with which the rule can reject a request.
func (r routeRule) errors() []int {
	switch {
	case r.public:
		return nil
	case r.scope == "":
		return []int{http.StatusUnauthorized, http.StatusTooManyRequests}
	}
	return []int{http.StatusUnauthorized, http.StatusForbidden, http.StatusTooManyRequests}
}
