//go:build linux

package faults_test

import (
	"slices"
	"strings"
	"uuid"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// This file contains the steps on alerts.

// domain makes a host name of a text.
func domain(text string) string { return text + ".example.net" }

// sibling returns the text with another prefix and the same number.
func sibling(text, prefix string) string {
	return prefix + strings.TrimLeft(text, "abcdefghijklmnopqrstuvwxyz")
}

// sensorRecord returns the record of the step s about the subject of the step first.
func (r *run) sensorRecord(first, s step) federation.NewAlert {
	inner := federation.InnerRecord{Title: "ids Beacon"}
	description := "seen on " + sibling(s.text, "host") + "\n" + inner.Title
	if site := r.sites[s.site]; site != nil && site.isReleased {
		inner = federation.InnerRecord{}
	}
	return federation.NewAlert{
		Description: description, Inner: inner,
		Title: first.text, Source: first.source, TLP: federation.TLP(first.label),
		IOCs:     federation.IOCInput{Items: []federation.IOC{{Type: "domain", Value: domain(sibling(first.text, "ioc"))}}},
		Severity: federation.Severity(s.severity), ExternalID: uuid.New().String(), ObservedAt: new(r.now()),
		AffectedAssets: []string{sibling(s.text, "host")}, RawLog: federation.RawLog(sibling(s.text, "log")),
	}
}

func (r *run) raise(s step) bool {
	var stored federation.Alert
	if !r.send(s, request{body: r.sensorRecord(s, s), answer: &stored}) {
		return false
	}
	r.accept(s, r.addAlert(stored.ID, s, s))
	return true
}

// record sends a further record about an alert. If the site makes a new alert of it, the later steps use that one.
func (r *run) record(s step) bool {
	a := r.latest(s.alert)
	if a == nil || a.origin != s.site {
		return false
	}
	record := r.sensorRecord(a.first, s)
	q := request{body: record}
	if s.is("batch") {
		q.body = []federation.NewAlert{record}
	} else if s.is("hec") {
		q.body = map[string]federation.NewAlert{"event": record}
	}
	if !r.send(s, q) {
		return false
	}
	all := r.alertsOf(r.sites[s.site])
	i := slices.IndexFunc(all, func(a federation.Alert) bool { return slices.Contains(a.AffectedAssets, s.text) })
	if i < 0 {
		r.wrong = append(r.wrong, lost+": no alert has the record "+s.text)
		return true
	}
	joined := r.withID(all[i].ID)
	if joined == nil {
		joined = r.addAlert(all[i].ID, a.first, s)
	}
	r.accept(s, joined)
	return true
}

// find returns the alert of a step, and what the site of the step shows of it. ok is false if the site lacks it.
func (r *run) find(s step) (a *knownAlert, here federation.Alert, ok bool) {
	a, site := r.latest(s.alert), r.working(s.site)
	if a == nil || site == nil {
		return nil, here, false
	}
	for _, here := range r.alertsOf(site) {
		if idAtOrigin(here) == a.id {
			return a, here, true
		}
	}
	return nil, here, false
}

// decides reports whether a site may make a decision of the model. Version 0.6.0 does not keep all of them.
func (r *run) decides(site string) bool { return r.working(site) != nil && !r.sites[site].isReleased }

func (r *run) edit(s step) bool {
	a, here, ok := r.find(s)
	if !ok || (s.is("label", "retract") && !r.decides(s.site)) {
		return false
	}
	patch := federation.AlertPatch{Severity: federation.Severity(s.severity), TLP: federation.TLP(s.choice)}
	if s.is("edit") {
		patch.Title = &s.text
	}
	if s.is("retract") {
		patch.Retraction = s.text
		patch.Seen = sightOf(here).asRequest()
	}
	if !r.send(s, request{path: []string{here.ID}, body: patch}) {
		return false
	}
	if s.is("rate") && here.MutedBy != "" && here.IsClosed() {
		a.wasClosedWhileMuted = true
	}
	if s.is("edit") && r.decides(s.site) {
		a.removeTitles()
	}
	r.accept(s, a).sight = sightOf(here)
	return true
}

func (r *run) look(s step) bool {
	a, here, ok := r.find(s)
	if ok {
		a.looks[s.site] = sightOf(here)
	}
	return ok
}

func (r *run) setStatus(s step) bool {
	a, here, ok := r.find(s)
	if !ok || string(here.Status) == s.choice {
		return false
	}
	saw, hasLooked := a.looks[s.site]
	if delete(a.looks, s.site); !hasLooked {
		saw = sightOf(here)
	}
	status, seen := federation.AlertStatus(s.choice), saw.asRequest()
	if !r.decides(s.site) || !closes(s.choice) {
		seen = nil
		saw = sightOf(here)
	}
	if s.is("bulk") {
		var done ask.MatchingUpdated
		update := ask.MatchingUpdate{Query: "status:all id:" + here.ID, Status: status, Reason: s.text, Seen: seen}
		ok = r.send(s, request{body: update, answer: &done}) && done.Changed == 1
	} else {
		patch := federation.AlertPatch{Status: status, Reason: s.text, Seen: seen}
		ok = r.send(s, request{path: []string{here.ID}, body: patch})
	}
	if ok {
		r.accept(s, a).sight = saw
	}
	return ok
}

// write adds an entry to a timeline.
func (r *run) write(s step) bool {
	a, here, ok := r.find(s)
	if !ok {
		return false
	}
	entry := ask.TimelineInput{
		ID: uuid.New().String(), Kind: federation.EntryNote, Text: s.text, ThisSiteOnly: s.is("private"),
	}
	var file ask.File
	switch {
	case s.is("take"):
		entry = ask.TimelineInput{ID: entry.ID, Kind: federation.EntryOwner, Owner: &s.text, TakeOver: true}
	case s.is("attach"):
		if !r.send(s, request{route: postFile, body: []byte(fileContent(s.text)), answer: &file}) {
			return false
		}
		evidence := &federation.EvidenceBody{Name: s.text, SHA256: file.SHA256, Size: file.Size}
		entry = ask.TimelineInput{ID: entry.ID, Kind: federation.EntryEvidence, File: evidence}
	}
	var stored ask.TimelineEntry
	if !r.send(s, request{path: []string{here.ID}, body: entry, answer: &stored}) {
		return false
	}
	f := r.accept(s, a)
	f.entryID = stored.ID
	f.sha256 = file.SHA256
	return true
}

func fileContent(text string) string { return "the content of " + text }

func (r *run) eraseAlert(s step) bool {
	a, here, ok := r.find(s)
	erasure := ask.NewErasure{Target: federation.EraseAlert, ID: here.ID, Reason: "personal data"}
	if s.is("erase-log") {
		erasure.Target = federation.EraseRawLog
	}
	if !ok || !r.decides(s.site) || !r.send(s, request{body: erasure}) {
		return false
	}
	r.accept(s, a)
	return true
}

func (r *run) eraseEntry(s step) bool {
	a, _, ok := r.find(s)
	if !ok || !r.decides(s.site) {
		return false
	}
	for _, entry := range slices.Backward(a.did("note", "attach")) {
		erasure := ask.NewErasure{Target: federation.EraseEntry, ID: entry.entryID, Reason: "a password"}
		if entry.erasure == nil && r.send(s, request{body: erasure}) {
			entry.erasure = r.accept(s, a)
			return true
		}
	}
	return false
}
