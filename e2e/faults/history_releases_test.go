//go:build linux

package faults_test

import (
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go/micro"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// This file contains the steps on the releases of an own function, and their check. The primary publishes them. The
// sites have no sign-in, and so start no release: the check reads which one they have accepted.

const releasedFunction = "released"

// releaseLine is what the steps have decided about the releases for one site.
type releaseLine struct {
	consent  string   // auto, ask, or empty
	newest   string   // the version in the last decision, or empty
	valid    []string // the versions since the last rollback or withdrawal
	approved []string
	files    []string // SHA-256
	// isDoubtful is set if the primary may have lost the last decision, mayLackFiles if it may have lost its files, and
	// hasLostConsent if the site may have lost the definition and approvals.
	isDoubtful, mayLackFiles, hasLostConsent bool
}

func (m *model) releaseLine(site string) *releaseLine {
	if m.releases[site] == nil {
		m.releases[site] = &releaseLine{}
	}
	return m.releases[site]
}

// consent uses NATS, because the API takes no consent at a site without sign-in.
func (r *run) consent(s step) bool {
	if !r.decides(s.site) {
		return false
	}
	conn, err := r.sites[s.site].connect(r.withClockOfSites)
	r.fatal(err)
	defer conn.Close()
	definition, err := json.Marshal(federation.OwnFunction{
		Name: releasedFunction, On: []federation.FunctionTrigger{federation.OnDemand}, From: primarySite,
		Auto: s.choice == "auto",
	})
	r.fatal(err)
	to := subject.Function(federation.SiteID(s.site), ask.SaveFunction.Function, ask.SaveFunction.Name)
	var status string
	natstest.Within(r.t, answerTime, s.site+" answers the consent", func() bool {
		reply, err := conn.Request(to, definition, 5*time.Second)
		if err == nil {
			status = reply.Header.Get(micro.ErrorCodeHeader)
		}
		return err == nil && !strings.HasPrefix(status, "5")
	})
	if status != "" { // a new site may not know the primary yet
		return false
	}
	line := r.releaseLine(s.site)
	if line.consent, line.hasLostConsent = s.choice, false; s.choice == "auto" {
		line.approved = append(line.approved, line.valid...)
	}
	return true
}

// decideRelease releases, rolls back or withdraws the function for one site.
func (r *run) decideRelease(s step) bool {
	s.site = primarySite
	target := ask.ReleaseTarget{Name: releasedFunction, To: []federation.SiteID{federation.SiteID(s.peer)}}
	var decided ask.ReleaseOverview
	var file ask.File
	q := request{path: []string{releasedFunction}, body: target, answer: &decided}
	if s.is("release") {
		if !r.send(s, request{route: postFile, body: []byte("#!/bin/sh\n# " + s.text), answer: &file}) {
			return false
		}
		files := []federation.PolicyFile{{Path: federation.ReleaseProgram, SHA256: file.SHA256, Size: file.Size}}
		q.body = ask.NewRelease{ReleaseTarget: target, Files: files}
	}
	if !r.send(s, q) {
		return false
	}
	line := r.releaseLine(s.peer)
	line.newest, line.isDoubtful = decided.Sites[0].Released, false
	if s.is("release") {
		line.files, line.mayLackFiles = append(line.files, file.SHA256), false
	} else {
		line.valid = nil
	}
	if line.valid = append(line.valid, line.newest); line.consent == "auto" {
		line.approved = append(line.approved, line.newest)
	}
	return true
}

func (r *run) approve(s step) bool {
	line := r.releaseLine(s.site)
	approval := ask.ReleaseApproval{Name: releasedFunction, Digest: line.newest}
	if !r.decides(s.site) || !r.send(s, request{path: []string{releasedFunction}, body: approval}) {
		return false
	}
	line.approved = append(line.approved, line.newest)
	return true
}

// restoredReleases records what a restore may lose. Decisions survive it, unless the machine is new.
func (m *model) restoredReleases(site string, isWiped bool) {
	for id, line := range m.releases {
		line.hasLostConsent = line.hasLostConsent || (id == site && isWiped)
		line.mayLackFiles = line.mayLackFiles || site == primarySite
		line.isDoubtful = line.isDoubtful || (site == primarySite && isWiped)
	}
}

// isAboutRelease reports whether a problem at a site can be that the released function has no runner, there or at a peer.
func (j *judge) isAboutRelease(site string, p federation.SiteProblem) bool {
	if string(p.Site) != site {
		return p.Kind == "own_function" && j.releaseLine(string(p.Site)).consent != ""
	}
	return strings.HasPrefix(p.Title, "The own function "+releasedFunction)
}

func (j *judge) judgeReleases() {
	for site, v := range j.views {
		line, got := j.releaseLine(site), v.release
		switch {
		case line.consent == "" || line.hasLostConsent || line.isDoubtful || j.dead == primarySite:
		case got == nil:
			j.findf(lost, "the consent of %s", site)
		case got.Version() != line.newest:
			j.findf(lost, "%s knows the release %q, want %q", site, got.Version(), line.newest)
		case got.Accepted != "" && !slices.Contains(line.valid, got.Accepted):
			j.findf(notTaken, "%s has the release %s, which was taken back", site, got.Accepted)
		case got.Accepted != "" && !slices.Contains(line.approved, got.Accepted):
			j.findf(leaked, "%s has accepted the release %s without an approval", site, got.Accepted)
		case line.consent == "auto" && !line.mayLackFiles && got.Accepted != line.newest:
			j.findf(lost, "%s has accepted the release %q, want %q: %s", site, got.Accepted, line.newest, got.Problem)
		}
	}
}

// judgeReleasedFiles requires that no site opens the program for another one.
func (r *run) judgeReleasedFiles(j *judge) {
	for id, line := range r.releases {
		for _, site := range r.workingSites() {
			if site.id == id || site.id == primarySite || len(line.files) == 0 {
				continue
			}
			if r.get(site, "/api/v1/files/"+line.files[len(line.files)-1], new([]byte)) {
				j.findf(leaked, "%s opens a release for %s", site.id, id)
			}
		}
	}
}
