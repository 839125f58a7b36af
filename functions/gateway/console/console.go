// Package console renders the web console of a site. Like the API, it calls the functions of the site over NATS
// request/reply and holds no state.
//
// A page consists of a layout, a main part, and inside it a live part. The script of the page follows the event stream
// of the site. After an event, and every few seconds, it fetches the live part again (?part=live) and updates the page.
// All HTML is thus rendered by the same templates, and a page is complete without the script, except that it does not
// update itself. If the site does not respond, the script shows the age of the page and removes its colours.
//
// All assets are embedded and no other host is contacted. The content security policy forbids inline scripts and
// styles.
package console

import (
	"bytes"
	"context"
	"embed"
	"fmt"
	"html/template"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/klauspost/compress/gzhttp"

	"github.com/auroramesh/auroramesh/functions/gateway/internal/audittrail"
	"github.com/auroramesh/auroramesh/functions/internal/functionlist"
	"github.com/auroramesh/auroramesh/internal/admin"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

//go:embed web
var web embed.FS

// callTimeout limits the time that a page waits for one function.
const callTimeout = 5 * time.Second

// trialTimeout is the time limit for testing a policy at all sites.
const trialTimeout = 10 * time.Second

// Config configures a console.
type Config struct {
	Site federation.Identity
	// Base is the URL of the site for requests from its own machine. Pages use it in example commands.
	Base string
	Bus  *function.Bus
	Log  *slog.Logger
	Now  func() time.Time
	// OnInternalError is called with the cause of an internal error, because the page does not show the cause.
	OnInternalError func(context.Context, error)
	// StyleGuide enables a page that shows every component in every state.
	StyleGuide bool
	// Functions are the names of the built-in functions that should run at the site.
	Functions []string
	// Home lists the public networks and the domains of the site, separated by commas.
	Home string
	// Origin returns the scheme and host at which the client reaches the site. If it is nil, links have only a path.
	Origin func(*http.Request) string
}

// Console renders the pages of one site.
type Console struct {
	Config
	pages     map[string]func() *template.Template // each is parsed at its first use
	functions *functionlist.Lister
}

// New returns the console of a site.
func New(c Config) *Console {
	k := &Console{Config: c, pages: map[string]func() *template.Template{}}
	k.functions = functionlist.New(c.Bus, c.Functions)
	for _, name := range []string{
		"map", "matrix", "queue", "campaigns", "outcome", "problem", "alert", "link", "site", "deliveries", "search",
		"drill", "policy", "mute", "sign-in", "person", "wall", "erasure", "matching", "alertedit",
		"continue", "styleguide", "report", "indicators", "cases", "case", "caseform", "newcase", "functions", "call",
		"approval", "sources", "rejected", "mywork", "casereport", "password", "account",
		"certificates", "accounts", "apikeys", "gates", "gate", "targets", "audit", "problems",
	} {
		k.pages[name] = sync.OnceValue(func() *template.Template {
			return template.Must(template.New(name).Funcs(templateFuncs).Funcs(workFuncs).ParseFS(web, "web/layout.html",
				"web/work.html", "web/who.html", "web/links.html", "web/caseparts.html", "web/results.html",
				"web/record.html", "web/drawing.html", "web/settings.html", "web/"+name+".html"))
		})
	}
	return k
}

// Routes returns the handlers of all pages, forms and assets by mux pattern.
func (k *Console) Routes() map[string]http.HandlerFunc {
	routes := k.withForms(map[string]http.HandlerFunc{
		"GET /{$}":                 k.showStart,
		"GET /mesh":                k.showMap,
		"GET /matrix":              k.showMatrix,
		"GET /wall":                k.showWall,
		"GET /alerts":              k.showQueue,
		"GET /alerts/campaigns":    k.showCampaigns,
		"GET /alerts/matching":     k.showMatching,
		"POST /alerts/matching":    k.changeMatching,
		"POST /alerts/status":      k.changeStatus,
		"POST /alerts/timeline":    k.changeTimeline,
		"POST " + EvidencePath:     k.attachFile,
		"GET /alerts/{id}":         k.showAlert,
		"GET /alerts/people":       k.showPeople,
		"GET /alerts/{id}/edit":    k.showAlertForm,
		"POST /alerts/{id}/edit":   k.editAlert,
		"GET /erasures/new":        k.showErasureForm,
		"POST /erasures":           k.erase,
		"GET /erasures/{id}":       k.showErasure,
		"GET /search":              k.showSearch,
		"GET /report":              k.showReport,
		"GET /policy":              k.showPolicy,
		"POST /policy":             k.publishPolicy,
		"POST " + PolicyTryPath:    k.tryPolicy,
		"GET /mutes":               redirectMutes,
		"POST /mutes":              k.addMute,
		"GET /mutes/new":           k.showMuteForm,
		"POST /mutes/delete":       k.deleteMute,
		"GET /links/{id}":          k.showLink,
		"GET /sites/{id}":          k.showSite,
		"GET /deliveries":          k.showDeliveries,
		"GET /drills/{run}":        k.showDrill,
		"POST /deliveries/letters": k.handleDeadLetter,
		"GET /styleguide":          k.showStyleGuide,

		"GET /indicators":           k.showIndicators,
		"POST /indicators":          k.addIndicators,
		"POST /indicators/withdraw": k.withdrawIndicator,
		"POST /indicators/restore":  k.restoreIndicator,

		"GET /functions":                   k.showFunctions,
		"GET /functions/{name}/approval":   k.showApproval,
		"POST /functions/{name}/approval":  k.approveRelease,
		"POST /functions/calls":            k.callFunction,
		"GET /functions/{name}/calls/{id}": k.showCall,

		"GET /work":              k.showMyWork,
		"GET /cases/{id}/report": k.showCaseReport,

		"POST /search": k.streamSearch,

		"GET /sources":          withoutResult(k.showSources),
		"GET /sources/rejected": k.showRejected,

		"GET /settings":                             openSettings,
		"GET /settings/sites":                       withoutResult(k.showCertificates),
		"POST /settings/sites":                      settingsForm(k.inviteSite, k.showCertificates),
		"POST /settings/sites/{name}/revoke":        settingsForm(k.revokeSite, k.showCertificates),
		"GET /settings/people":                      withoutResult(k.showAccounts),
		"POST /settings/people":                     settingsForm(k.newLink(admin.AddPerson), k.showAccounts),
		"POST /settings/people/{name}/reset":        settingsForm(k.newLink(admin.ResetPerson), k.showAccounts),
		"POST /settings/people/{name}/role":         settingsForm(k.setRole, k.showAccounts),
		"POST /settings/people/{name}/remove":       settingsForm(k.removePerson, k.showAccounts),
		"GET /settings/keys":                        withoutResult(k.showKeys),
		"POST /settings/keys":                       settingsForm(k.addKey, k.showKeys),
		"POST /settings/keys/{name}/replace":        settingsForm(k.replaceKey, k.showKeys),
		"POST /settings/keys/{name}/revoke":         settingsForm(k.revokeKey, k.showKeys),
		"GET /settings/problems":                    withoutResult(k.showProblems),
		"POST /settings/problems/{id}/mark":         settingsForm(k.markProblem, k.showProblems),
		"POST /settings/problems/{id}/unmark":       settingsForm(k.unmarkProblem, k.showProblems),
		"GET /settings/notifications":               withoutResult(k.showTargets),
		"POST /settings/notifications/{name}/test":  settingsForm(k.test(admin.TestTarget), k.showTargets),
		"POST /settings/sources/{name}/test":        settingsForm(k.test(admin.TestSource), k.showSources),
		"GET /settings/sharing":                     withoutResult(k.showGates),
		"GET /settings/sharing/{peer}/{direction}":  k.showGate,
		"POST /settings/sharing/{peer}/{direction}": k.saveGate,
		"GET /settings/audit":                       k.showAudit,

		"GET /cases":              k.showCases,
		"POST /cases":             k.openCase,
		"GET /cases/new":          k.showNewCase,
		"GET /cases/{id}":         k.showCase,
		"POST /cases/{id}":        k.changeCase,
		"GET /cases/{id}/{form}":  k.showCaseForm,
		"POST /cases/{id}/{form}": k.submitCaseForm,
	})
	addAssets(routes)
	return routes
}

// send writes a response, compressed if the client accepts that.
func send(w http.ResponseWriter, r *http.Request, status int, data []byte) {
	gzhttp.GzipHandler(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		_, _ = w.Write(data) // the client may be gone
	}))(w, r)
}

// mainClasses are the classes of the main element by page.
var mainClasses = map[string]string{
	"map": "sheet full", "matrix": "sheet full", "link": "sheet", "site": "sheet",
	"deliveries": "sheet full", "drill": "sheet", "functions": "sheet full", "call": "sheet",
	"problem": "sheet", "styleguide": "sheet full", "sources": "sheet full", "rejected": "sheet",
	"queue": "split", "alert": "sheet", "campaigns": "sheet", "outcome": "sheet", "search": "sheet", "report": "sheet",
	"policy": "sheet", "mute": "sheet", "erasure": "sheet", "matching": "sheet", "alertedit": "sheet",
	"approval": "sheet", "mywork": "sheet", "casereport": "sheet",
	"certificates": "sheet", "accounts": "sheet", "apikeys": "sheet", "gates": "sheet", "gate": "sheet",
	"targets": "sheet", "audit": "sheet", "problems": "sheet",
	"indicators": "sheet full", "cases": "sheet", "case": "sheet", "caseform": "sheet", "newcase": "sheet",
}

// view is the data of every template.
type view struct {
	Page, Title string
	Home        string // path of the start page
	Main        string // classes of the main element
	Site        federation.Identity
	Live        bool   // whether the page updates itself
	Refresh     string // path of the live part
	Events      bool   // whether the client may follow the event stream
	Nav         []navLink

	// The pages of Settings have links to its parts, the result of the last form, and the fields of their form.
	Parts  []navLink
	Result result
	Fields []formField

	Authenticated bool // true for every client of a site without authentication
	SignedIn      bool
	MayWrite      bool // whether the client may change alerts
	IsAdmin       bool
	Mesh          bool // whether the client may see the sites and links
	Who, Scopes   string
	Person        string // the name that the person has entered; see [PersonOf]

	Data any
}

type navLink struct {
	Name, Href, Icon string
	Current          bool
	Offered          string // number of cases that are offered to this site
}

func (n navLink) isCurrent() bool { return n.Current }

// view returns the data of a page for the principal of the request.
func (k *Console) view(r *http.Request, page, title string, data any) view {
	p, authenticated := access.PrincipalOf(r.Context())
	v := view{
		Page: page, Title: title, Home: "/", Main: mainClasses[page],
		Site: k.Site, Live: true, Refresh: r.URL.RequestURI(), Events: p.May(access.AlertsRead),
		Authenticated: authenticated, SignedIn: authenticated && p.Kind != access.KindLocal,
		MayWrite: p.May(access.AlertsWrite), IsAdmin: p.May(access.Admin), Mesh: p.May(access.SitesRead),
		Who: p.Name, Scopes: access.Join(p.Scopes), Person: PersonOf(r), Data: data,
	}
	v.Nav = menuFor(p, page, []menuItem{
		{access.AlertsRead, "Alerts", "/alerts", "alerts", []string{
			"queue", "alert", "campaigns", "outcome", "report", "matching", "call", "alertedit",
		}},
		{access.AlertsRead, "My work", "/work", "user", []string{"mywork"}},
		{access.AlertsRead, "Cases", "/cases", "cases", []string{"cases", "case", "caseform", "newcase", "casereport"}},
		{access.AlertsRead, "Search", "/search", "search", []string{"search"}},
		{access.AlertsRead, "Indicators", "/indicators", "indicators", []string{"indicators"}},
		{access.SitesRead, "Mesh", "/mesh", "mesh", []string{"map", "matrix", "link", "site", "deliveries", "drill"}},
	})
	if len(v.Nav) > 0 {
		v.Home = v.Nav[0].Href
	}
	if parts := menuFor(p, page, settingsParts); slices.ContainsFunc(parts, navLink.isCurrent) {
		v.Parts = parts
	}
	v.Nav = append(v.Nav, navLink{Name: "Settings", Href: "/settings", Icon: "policy", Current: v.Parts != nil})
	return v
}

// showStatic shows a page that does not update itself.
func (k *Console) showStatic(w http.ResponseWriter, r *http.Request, status int, page, title string, data any) {
	v := k.view(r, page, title, data)
	v.Live = false
	k.show(w, r, status, page, v)
}

// show writes a page, or only its live part if the request has part=live.
func (k *Console) show(w http.ResponseWriter, r *http.Request, status int, name string, v view) {
	if u, err := url.ParseRequestURI(v.Refresh); err == nil { // Refresh must not contain the parameter part
		q := u.Query()
		q.Del("part")
		u.RawQuery = q.Encode()
		v.Refresh = u.String()
	}
	fragment := "page"
	// FormValue would read the body of a rejected upload into memory.
	if r.URL.Query().Get("part") == "live" || r.PostForm.Get("part") == "live" {
		fragment = "live"
	} else if i := slices.IndexFunc(v.Nav, func(n navLink) bool { return n.Icon == "cases" }); i >= 0 {
		v.Nav[i].Offered = k.countOffers(r.Context())
	}
	k.write(w, r, status, name, fragment, v)
}

// write renders one template of a page and sends it.
func (k *Console) write(w http.ResponseWriter, r *http.Request, status int, name, fragment string, v view) {
	var out bytes.Buffer
	if err := k.pages[name]().ExecuteTemplate(&out, fragment, v); err != nil {
		panic(fmt.Errorf("rendering %s: %w", name, err)) // a defect in a template
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	send(w, r, status, out.Bytes())
}

// errorPage is the data of an error page.
type errorPage struct {
	Heading, Text string
	Command       string // a command that helps to solve the problem
	ID            string // the request ID to search for in the log; only for an internal error
}

// showError shows an error instead of the page.
func (k *Console) showError(w http.ResponseWriter, r *http.Request, page, title string, err error) {
	f := fault.Of(err)
	p := errorPage{Heading: f.Code.Title(), Text: errorSentence(f)}
	switch f.Code {
	case fault.Internal:
		k.OnInternalError(r.Context(), err)
		p.Text, p.ID = "An internal error occurred.", function.RequestID(r.Context())
	case fault.Unavailable, fault.Timeout:
		p.Command = "auroramesh run   # details: curl " + k.Base + "/health"
	}
	v := k.view(r, page, title, p)
	v.Live = f.Code.HTTPStatus() >= 500 // the error may be temporary
	if v.Live {
		w.Header().Set("Retry-After", "1")
	}
	k.show(w, r, f.Code.HTTPStatus(), "problem", v)
}

// Rejected shows why a request was rejected, for example because of too many requests.
func (k *Console) Rejected(w http.ResponseWriter, r *http.Request, f *fault.Error) {
	k.showError(w, r, "problem", "Request rejected", f)
}

// Forbidden shows that the page requires a scope that the principal does not have.
func (k *Console) Forbidden(w http.ResponseWriter, r *http.Request, missing access.Scope) {
	k.showStatic(w, r, http.StatusForbidden, "problem", "Permission required", forbidden(missing))
}

func forbidden(missing access.Scope) errorPage {
	return errorPage{
		Heading: "You have no access to this page",
		Text:    fmt.Sprintf("It requires the scope %s. Ask an administrator for a role or key that has it.", missing),
	}
}

// call calls an endpoint of a function at this site.
func call[Req, Res any](ctx context.Context, k *Console, e ask.Endpoint[Req, Res], req Req) (Res, error) {
	return callFor(ctx, k, callTimeout, e, req)
}

// callValid validates a request, and then sends it like [call].
func callValid[Req interface{ Validate() error }, Res any](ctx context.Context, k *Console,
	e ask.Endpoint[Req, Res], req Req) (res Res, _ error) {
	if err := req.Validate(); err != nil {
		return res, err
	}
	return call(ctx, k, e, req)
}

// callFor is like [call] with another time limit.
func callFor[Req, Res any](ctx context.Context, k *Console, limit time.Duration, e ask.Endpoint[Req, Res],
	req Req) (Res, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return audittrail.Ask(ctx, k.Bus, k.Site.ID, e, req)
}
