//go:build linux

package released_test

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// fillTeamwork stores something of every kind that version 0.2.0 has added at both sites. The function that it returns
// continues the work at the upgraded sites.
func fillTeamwork(t *testing.T, r *release, sites []*site) (continueWork func(upgraded []*site)) {
	t.Helper()
	ctx := t.Context()
	sites[0].publishesPolicyTo(t, sites)
	muted := federation.NewAlert{Title: "Port scan", Severity: federation.High, Source: "scanner"}
	var work []investigation
	var offers []string
	for i, s := range sites {
		peer := sites[1-i]
		must(s.api.AddMuteRule(ctx, federation.NewMuteRule{
			Source: muted.Source, Reason: "weekly scan", Until: time.Now().Add(24 * time.Hour),
		}))(t)
		must(s.api.RaiseRecord(ctx, muted))(t)
		gone := []ask.IndicatorInput{{Value: "gone.example"}}
		must(s.api.AddIndicators(ctx, ask.NewIndicators{Items: gone, Reason: "a mistake"}))(t)
		must(s.api.WithdrawIndicators(ctx, ask.WithdrawnIndicators{Items: gone}))(t)
		work = append(work, s.investigatesWith(t, peer))

		id := must(s.api.OpenCase(ctx, ask.NewCase{Title: "Incident at " + s.id, Alerts: []string{work[i].alert}}))(t).ID
		for _, entry := range []ask.CaseInput{
			{Kind: federation.EntryNote, Text: "the host is isolated"},
			{Kind: federation.EntryEvidence, File: s.upload(t, "memory.img", "memory of "+s.id)},
			{Kind: federation.EntryTask, Task: &federation.TaskBody{Text: "examine the image", Person: "ana"}},
			offerTo(peer),
		} {
			must(s.api.AppendToCase(ctx, id, entry))(t)
		}
		peer.waitForOffer(t, id)
		offers = append(offers, id)
	}
	dir, api := t.TempDir(), "--api-base="+sites[0].api.Base()
	export, keys := filepath.Join(dir, "case.zip"), filepath.Join(dir, "keys.json")
	sitetest.Command(t, nil, r.binary(t), "cases", "export", offers[0], export, api)
	if err := os.WriteFile(keys, sitetest.Command(t, nil, r.binary(t), "peer-key", "--json", api), 0o600); err != nil {
		t.Fatal(err)
	}

	return func(sites []*site) {
		t.Helper()
		sitetest.Command(t, nil, currentBinary(t), "cases", "verify", export, "--keys", keys)
		for i, s := range sites {
			peer := sites[1-i]
			s.waitForFile(t, work[i].file)
			s.waitForFile(t, work[1-i].file)
			natstest.Within(t, sitetest.Timeout, s.id+" finds its older alert by the parent domain", func() bool {
				found, err := s.api.Search(ctx, ask.SearchQuery{Value: "evil.example"})
				return err == nil && found.Items[0].State == federation.SearchComplete &&
					slices.ContainsFunc(found.Items[0].Newest, func(a federation.FoundAlert) bool { return a.ID == work[i].alert })
			})
			s.appliesPolicy(t)
			record := work[i].record
			record.AffectedAssets = []string{"ws-3"}
			if got := must(s.api.RaiseRecord(ctx, record))(t).Alert; got.ID != work[i].alert || got.Occurrences != 3 {
				t.Errorf("%s: a further record gives %+v, want the third occurrence of %s", s.id, got, work[i].alert)
			}
			if got := must(s.api.RaiseRecord(ctx, muted))(t).Alert; got.MutedBy == "" {
				t.Errorf("%s: the mute rule does not hide %+v", s.id, got)
			}
			must(peer.api.AppendToCase(ctx, offers[i], ask.CaseInput{Kind: federation.EntryAccepted}))(t)
			natstest.Within(t, sitetest.Timeout, s.id+" has handed its case over", func() bool {
				c, err := s.api.Case(ctx, offers[i])
				return err == nil && string(c.Owner) == peer.id
			})
		}
	}
}

// must returns a function that returns the result of a call, or ends the test if the call has failed.
func must[T any](result T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return result
	}
}

// investigation is the result of [site.investigatesWith].
type investigation struct {
	record federation.NewAlert
	alert  string // ID at the origin
	file   *federation.EvidenceBody
}

// investigatesWith raises an alert with two records at s, and lets both sites work on it. It returns when each site has
// the notes, the owner, the file, the indicator and the sighting of the other one.
func (s *site) investigatesWith(t *testing.T, peer *site) investigation {
	t.Helper()
	ctx, domain := t.Context(), s.id+".evil.example"
	work := investigation{file: s.upload(t, "capture.pcap", "packets of "+s.id), record: federation.NewAlert{
		Title: "Callback at " + s.id, Severity: federation.High, Source: "edr",
		IOCs: federation.IOCInput{Items: []federation.IOC{{Type: federation.Domain, Value: domain}}},
	}}
	for _, host := range []string{"ws-1", "ws-2"} {
		work.record.AffectedAssets = []string{host}
		work.alert = must(s.api.RaiseRecord(ctx, work.record))(t).Alert.ID
	}
	var atPeer string
	natstest.Within(t, sitetest.Timeout, peer.id+" has both hosts of the alert of "+s.id, func() bool {
		page, err := peer.api.Alerts(ctx, ask.AlertFilter{IOC: domain})
		if err != nil || len(page.Items) != 1 {
			return false
		}
		atPeer = page.Items[0].ID
		return len(page.Items[0].AffectedAssets) == 2
	})
	natstest.Within(t, sitetest.Timeout, peer.id+" finds the alert at "+s.id, func() bool {
		found, err := peer.api.Search(ctx, ask.SearchQuery{Value: domain, Site: s.id})
		return err == nil && len(found.Items) == 1 && found.Items[0].Alerts == 1
	})

	watched := ask.NewIndicators{Items: []ask.IndicatorInput{{Value: domain}}, Reason: "a callback"}
	must(peer.api.AddIndicators(ctx, watched))(t)
	natstest.Within(t, sitetest.Timeout, peer.id+" has the sighting of "+s.id, func() bool {
		list, err := peer.api.Indicators(ctx, federation.IndicatorQuery{Text: domain})
		return err == nil && len(list.Items) == 1 &&
			slices.ContainsFunc(list.Items[0].Sightings, func(seen federation.Sighting) bool {
				return string(seen.Site) == s.id && seen.Alerts == 1
			})
	})

	must(s.api.AppendTimeline(ctx, work.alert, ask.TimelineInput{Kind: federation.EntryOwner, Owner: new("ana")}))(t)
	must(s.api.AppendTimeline(ctx, work.alert, ask.TimelineInput{Kind: federation.EntryEvidence, File: work.file}))(t)
	must(peer.api.AppendTimeline(ctx, atPeer, ask.TimelineInput{Kind: federation.EntryNote, Text: "seen here too"}))(t)
	for at, id := range map[*site]string{s: work.alert, peer: atPeer} {
		natstest.Within(t, sitetest.Timeout, at.id+" has the timeline of the alert of "+s.id, func() bool {
			timeline, err := at.api.Timeline(ctx, id)
			verified := slices.DeleteFunc(timeline.Items, func(e ask.TimelineEntry) bool { return !e.SignatureVerified })
			return err == nil && len(verified) == 3 && len(timeline.Owners) == 1
		})
	}
	peer.waitForFile(t, work.file)
	return work
}

// upload stores a file at the site.
func (s *site) upload(t *testing.T, name, content string) *federation.EvidenceBody {
	t.Helper()
	file := must(s.api.UploadFile(t.Context(), strings.NewReader(content), int64(len(content))))(t)
	return &federation.EvidenceBody{Name: name, SHA256: file.SHA256, Size: file.Size}
}

// waitForFile waits until the site serves a file. The client checks its SHA-256.
func (s *site) waitForFile(t *testing.T, file *federation.EvidenceBody) {
	t.Helper()
	natstest.Within(t, sitetest.Timeout, s.id+" serves "+file.Name, func() bool {
		download, err := s.api.OpenFile(t.Context(), file.SHA256)
		if err != nil {
			return false
		}
		size, err := io.Copy(io.Discard, download)
		return errors.Join(err, download.Close()) == nil && size == file.Size
	})
}

// publishesPolicyTo publishes [policyText] at s and waits until all sites apply it and s knows this.
func (s *site) publishesPolicyTo(t *testing.T, sites []*site) {
	t.Helper()
	var files []federation.PolicyFile
	for path, text := range map[string]string{"policy.yaml": policyText, "local.rules": sensorRules} {
		file := s.upload(t, path, text)
		files = append(files, federation.PolicyFile{Path: path, SHA256: file.SHA256, Size: file.Size})
	}
	number := must(s.api.PublishPolicy(t.Context(), files))(t).Policy.Number
	for _, at := range sites {
		natstest.Within(t, sitetest.Timeout, at.id+" knows that all sites apply the policy", func() bool {
			overview, err := at.api.Policy(t.Context())
			return err == nil && len(overview.Sites) == len(sites) &&
				!slices.ContainsFunc(overview.Sites, func(p federation.SitePolicy) bool { return p.Number != number })
		})
		at.appliesPolicy(t)
	}
}

// appliesPolicy checks that the site applies the severity rule of [policyText] and serves its file for sensors.
func (s *site) appliesPolicy(t *testing.T) {
	t.Helper()
	natstest.Within(t, sitetest.Timeout, s.id+" applies the severity rule of the policy", func() bool {
		raised, err := s.api.RaiseRecord(t.Context(), federation.NewAlert{
			Title: "sshd: brute force", Severity: federation.High, Source: "wazuh", Description: time.Now().String(),
		})
		return err == nil && raised.Alert.Severity == federation.Medium
	})
	dir := t.TempDir()
	sitetest.Command(t, nil, currentBinary(t), "policy", "fetch", dir, "--api-base", s.api.Base())
	if got := must(os.ReadFile(filepath.Join(dir, "local.rules")))(t); string(got) != sensorRules {
		t.Errorf("%s: the policy has the rules %q, want %q", s.id, got, sensorRules)
	}
}

// offerTo returns the entry that offers a case to a peer.
func offerTo(peer *site) ask.CaseInput {
	return ask.CaseInput{Kind: federation.EntryOffered, Offer: &federation.OfferBody{
		To:         federation.SiteID(peer.id),
		Assessment: "one host", LastAction: "isolated", NextStep: "memory image", Blockers: "none",
	}}
}

// waitForOffer waits until the site lists a case as offered to it.
func (s *site) waitForOffer(t *testing.T, id string) {
	t.Helper()
	natstest.Within(t, sitetest.Timeout, s.id+" has the offer of the case "+id, func() bool {
		list, err := s.api.Cases(t.Context(), ask.CaseQuery{Status: ask.CasesOffered})
		return err == nil && slices.ContainsFunc(list.Items, func(c federation.Case) bool { return c.ID == id })
	})
}
