//go:build linux

package faults_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// answerTime is the time for which a history repeats a request to a working site.
const answerTime = time.Minute

var pathParameter = regexp.MustCompile(`\{\w+\}`)

// request is a request of a step. body and answer are JSON, unless they are []byte and *[]byte. Each can be nil.
type request struct {
	route        string // default: the last route of the step
	path         []string
	body, answer any
}

// send sends the request of a step, and reports whether its site works and has accepted it.
func (r *run) send(s step, q request) bool {
	site := r.working(s.site)
	if site == nil {
		return false
	}
	if q.route == "" {
		q.route = s.kind.routes[len(s.kind.routes)-1]
	}
	if !slices.Contains(s.kind.routes, q.route) {
		r.t.Fatalf("the step %s does not list %s", s.kind.name, q.route)
	}
	method, path, _ := strings.Cut(q.route, " ")
	path = pathParameter.ReplaceAllStringFunc(path, func(string) (value string) {
		value, q.path = q.path[0], q.path[1:]
		return value
	})
	status, text := r.exchange(site, method, path, q)
	if status >= 300 {
		r.remark = fmt.Sprintf("%d %.300s", status, text)
	}
	return status < 300
}

// get reads from a site, and reports whether it has answered with a success.
func (r *run) get(site *historySite, path string, answer any) bool {
	status, _ := r.exchange(site, http.MethodGet, path, request{answer: answer})
	return status < 300
}

// exchange repeats a request until the site accepts or rejects it, because each site must keep working on its own.
func (r *run) exchange(site *historySite, method, path string, q request) (status int, text []byte) {
	for end := time.Now().Add(answerTime); ; r.fatal(backoff.Sleep(r.t.Context(), 250*time.Millisecond)) {
		status, text, err := r.try(site, method, path, q.body)
		if err != nil || status >= 500 {
			if time.Now().Before(end) {
				continue
			}
			finding := fmt.Sprintf("%s answers %s %s with %d %s (%v)", site.id, method, path, status, text, err)
			r.wrong = append(r.wrong, lost+": "+finding)
			return 500, text
		}
		if raw, isRaw := q.answer.(*[]byte); isRaw {
			*raw = text
		} else if q.answer != nil && status < 300 && status != http.StatusNoContent {
			r.fatal(json.Unmarshal(text, q.answer))
		}
		return status, text
	}
}

func (r *run) try(site *historySite, method, path string, body any) (status int, text []byte, err error) {
	content, isRaw := body.([]byte)
	contentType := "application/octet-stream"
	if !isRaw && body != nil {
		contentType = "application/json"
		content, err = json.Marshal(body)
		r.fatal(err)
	}
	q, err := http.NewRequestWithContext(r.t.Context(), method, site.API+path, bytes.NewReader(content))
	r.fatal(err)
	q.Header.Set("Content-Type", contentType)
	q.Header.Set("Aurora-Person", "ana")
	q.Close = true // a kept connection can be one to a killed process
	response, err := (&http.Client{Timeout: answerTime / 2}).Do(q)
	if err != nil {
		return 0, nil, err
	}
	defer response.Body.Close()
	text, err = io.ReadAll(response.Body)
	return response.StatusCode, text, err
}

// alertsOf returns all alerts of a site.
func (r *run) alertsOf(site *historySite) []federation.Alert {
	var list ask.List[federation.Alert]
	r.mustGet(site, "/api/v1/alerts?limit=200&query=status:all", &list)
	return list.Items
}

func (r *run) mustGet(site *historySite, path string, answer any) {
	if !r.get(site, path, answer) && len(r.wrong) == 0 {
		r.t.Fatalf("%s rejects GET %s", site.id, path)
	}
}

// idAtOrigin returns the ID by which all sites know an alert.
func idAtOrigin(a federation.Alert) string {
	if a.Origin != nil {
		return a.Origin.AlertID
	}
	return a.ID
}

// shownAlert is an alert as one site shows it.
type shownAlert struct {
	federation.Alert
	timeline ask.AlertTimeline
}

// view is all that a site shows.
type view struct {
	isReleased bool
	alerts     map[string][]shownAlert     // by the ID at the origin
	cases      map[string]ask.CaseDocument // by ID
	blocked    []string
	policy     string
	release    *federation.FollowedRelease
	problems   []federation.SiteProblem
	texts      map[string]string // by the text of a step, one place that has it
	inAlerts   map[string]string // like texts, but only from the list of alerts
}

// views are the views of the working sites, by their ID.
type views map[string]*view

func (all views) sites() []string { return slices.Sorted(maps.Keys(all)) }

// copyAt returns an alert as a site shows it, or nil.
func (all views) copyAt(site string, a *knownAlert) *shownAlert {
	if v := all[site]; v != nil && len(v.alerts[a.id]) > 0 {
		return &v.alerts[a.id][0]
	}
	return nil
}

func (r *run) views() views {
	all := views{}
	for _, s := range r.workingSites() {
		all[s.id] = r.view(s)
	}
	return all
}

func (r *run) view(site *historySite) *view {
	v := &view{
		isReleased: site.isReleased, alerts: map[string][]shownAlert{}, cases: map[string]ask.CaseDocument{},
		texts: map[string]string{},
	}
	read := func(path string, answer any) bool {
		var text []byte
		if !r.get(site, path, &text) { // it does not exist at this site
			return false
		}
		v.add(string(text), path)
		if answer != nil {
			r.fatal(json.Unmarshal(text, answer))
		}
		return true
	}
	var list ask.List[federation.Alert]
	read("/api/v1/alerts?limit=200&query=status:all", &list)
	v.inAlerts = maps.Clone(v.texts)
	for _, a := range list.Items {
		shown := shownAlert{Alert: a}
		if read("/api/v1/alerts/"+a.ID+"/timeline", &shown.timeline) {
			v.alerts[idAtOrigin(a)] = append(v.alerts[idAtOrigin(a)], shown)
		}
	}
	for _, c := range r.cases {
		var document ask.CaseDocument
		if read("/api/v1/cases/"+c.id, &document) {
			v.cases[c.id] = document
		}
	}
	read("/api/v1/indicators?limit=200&state=all", nil)
	var blocked []byte
	r.mustGet(site, "/api/v1/indicators/values?type=domain", &blocked)
	v.blocked = markedText.FindAllString(string(blocked), -1)
	var policy ask.PolicyOverview
	if r.mustGet(site, "/api/v1/policy", &policy); policy.Policy != nil {
		v.policy = policy.Policy.Rules.Name
	}
	var review ask.ReleaseReview
	if r.releaseLine(site.id).consent != "" && r.get(site, "/api/v1/functions/"+releasedFunction+"/approval", &review) {
		v.release = &review.Release
	}
	var problems federation.SiteProblems
	r.mustGet(site, "/api/v1/problems", &problems)
	v.problems = problems.Items
	return v
}

func (v *view) add(content, place string) {
	for _, text := range markedText.FindAllString(content, -1) {
		v.texts[text] = place
	}
}

// addTables adds the texts in the tables of a site to its view, because a site can store more than it shows.
func (r *run) addTables(site *historySite, v *view) {
	list := "SELECT name FROM sqlite_master WHERE type = 'table'"
	if r.has("postgres", site.id) {
		list = "SELECT tablename FROM pg_tables WHERE schemaname = current_schema()"
	}
	tables, err := site.column(r.t.Context(), list)
	r.fatal(err)
	for _, table := range tables {
		r.fatal(site.query(r.t.Context(), `SELECT * FROM "`+table+`"`, func(row []string) {
			v.add(strings.Join(row, " "), "table "+table)
		}))
	}
}
