//go:build linux

package released_test

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// heldMark is part of each text that must not reach the older peer.
const heldMark = "withheld-text"

// TestOlderPeerGetsOnlyRestrictionsUntilItsUpgrade upgrades the primary and one secondary of a mesh with version 0.5.0,
// and the other secondary later.
func TestOlderPeerGetsOnlyRestrictionsUntilItsUpgrade(t *testing.T) {
	t.Parallel()
	r := releases[slices.IndexFunc(releases, func(r *release) bool { return r.version == "0.5.0" })]
	released, current := r.binary(t), currentBinary(t)
	for _, exchange := range []string{"direct", "relay"} {
		t.Run(exchange, func(t *testing.T) {
			t.Parallel()
			start := func(s *site) *site {
				s.env = append(s.env, "FEDERATION_EXCHANGE="+exchange, "FEDERATION_RECONCILE_INTERVAL_SECONDS=5",
					"FEDERATION_POLICY_PUBLISHER=site-a")
				return serveSite(t, released, s)
			}
			a := start(initSite(t, r, released))
			b := start(joinSite(t, r, released, a, "site-b"))
			old := start(joinSite(t, r, released, a, "site-c"))
			if old.waitForHealthyLinks(t, 2); exchange == "relay" {
				b.awaitRelayTo(t, old)
			}
			atA, atB := shareBeforeHold(t, a, old), shareBeforeHold(t, b, old)

			// The first alerts wait in the streams before a heartbeat of the older peer reaches the new version.
			old.stop(t)
			a, b = a.restart(t, current), b.restart(t, current)
			all := []*heldWork{atA.between(a, b), atB.between(b, a)}
			for _, w := range all {
				w.raise(t, "in the backlog", federation.High)
			}
			old = serveSite(t, released, old)
			old.waitForHealthyLinks(t, 2)

			policy := a.publishMarkedPolicy(t)
			b.awaitPolicy(t, policy)
			own := must(old.api.RaiseRecord(t.Context(), alertTitled("Of the older peer", federation.High)))(t).Alert
			for _, w := range all {
				w.origin.onlyCopy(t, own.Title)
				w.add(t, old)
				w.checkArrivedAt(t, w.control)
				w.checkSearches(t, old)
			}
			for _, w := range all {
				w.origin.namesOlderPeer(t, current) // takes so long that reconciliation covers the new alerts
			}
			for _, w := range all {
				w.restrict(t, old)
			}
			old.stop(t)
			if files := filesWithMark(t, old.dir); len(files) > 0 {
				t.Fatalf("the older peer has a marked text in %v", files)
			}
			if len(filesWithMark(t, b.dir)) == 0 {
				t.Fatal("the search for marked texts finds none at a current peer")
			}

			upgraded := serveSite(t, current, old)
			upgraded.awaitPolicy(t, policy)
			for _, w := range all {
				w.checkArrivedAt(t, upgraded)
				w.origin.awaitOlderPeerProblem(t, false)
			}
			if exchange == "relay" {
				b.awaitRelayTo(t, upgraded)
			}
			for _, w := range all {
				w.raise(t, "after the upgrade", federation.High)
				w.checkArrivedAt(t, upgraded)
			}
			for _, s := range []*site{a, b, upgraded} {
				if letters := must(s.api.DeadLetters(t.Context(), ask.Page{}))(t); letters.Total > 0 {
					t.Errorf("%s has the dead letters %+v", s.id, letters.Items)
				}
			}
		})
	}
}

// heldWork is the work of one site that waits for the upgrade of the older peer.
type heldWork struct {
	origin, control *site // control is the other site with the current version
	// The older peer has these alerts from before the hold.
	edited, retracted, relabelled, erased federation.Alert

	titles []string // of the marked alerts
	caseID string
	file   *federation.EvidenceBody
}

func alertTitled(title string, severity federation.Severity) federation.NewAlert {
	return federation.NewAlert{Title: title, Severity: severity, Source: "edr"}
}

func shareBeforeHold(t *testing.T, origin, peer *site) *heldWork {
	t.Helper()
	share := func(title string) federation.Alert {
		a := must(origin.api.RaiseRecord(t.Context(), alertTitled(title+" at "+origin.id, federation.High)))(t).Alert
		peer.onlyCopy(t, a.Title)
		return a
	}
	return &heldWork{
		edited: share("Edited"), retracted: share("Retracted"), relabelled: share("Relabelled"), erased: share("Erased"),
	}
}

func (w *heldWork) between(origin, control *site) *heldWork {
	w.origin, w.control = origin, control
	return w
}

// marked returns a domain with the mark that differs between sites.
func (w *heldWork) marked(name string) string {
	return name + "." + w.origin.id + "." + heldMark + ".example"
}

func (w *heldWork) raise(t *testing.T, title string, severity federation.Severity) {
	t.Helper()
	n := alertTitled(w.marked("alert")+" "+title, severity)
	n.IOCs.Items = []federation.IOC{{Type: federation.Domain, Value: w.marked("ioc")}}
	must(w.origin.api.RaiseRecord(t.Context(), n))(t)
	w.titles = append(w.titles, n.Title)
}

// add uses each way out of the origin with a marked text.
func (w *heldWork) add(t *testing.T, old *site) {
	t.Helper()
	ctx, api := t.Context(), w.origin.api
	w.raise(t, "while connected", federation.High)
	w.raise(t, "in the critical lane", federation.Critical)
	must(api.Update(ctx, w.edited.ID, federation.AlertPatch{Description: new(w.marked("description"))}))(t)
	must(api.AppendTimeline(ctx, w.edited.ID, ask.TimelineInput{Kind: federation.EntryNote, Text: w.marked("note")}))(t)
	w.file = w.origin.upload(t, w.marked("file"), w.marked("content"))
	must(api.AppendTimeline(ctx, w.edited.ID, ask.TimelineInput{Kind: federation.EntryEvidence, File: w.file}))(t)
	must(api.AddIndicators(ctx, ask.NewIndicators{Items: []ask.IndicatorInput{{Value: w.marked("indicator")}}, Reason: "a test"}))(t)
	w.caseID = must(api.OpenCase(ctx, ask.NewCase{Title: w.marked("case")}))(t).ID
	must(api.AppendToCase(ctx, w.caseID, offerTo(old)))(t)
}

// checkArrivedAt waits until a peer has all marked work, and each part once.
func (w *heldWork) checkArrivedAt(t *testing.T, peer *site) {
	t.Helper()
	ctx := t.Context()
	for _, title := range w.titles {
		peer.onlyCopy(t, title)
	}
	id := peer.onlyCopy(t, w.edited.Title).ID
	natstest.Within(t, sitetest.Timeout, peer.id+" has the edit, note, file and indicator of "+w.origin.id, func() bool {
		entries := slices.DeleteFunc(must(peer.api.Timeline(ctx, id))(t).Items, func(e ask.TimelineEntry) bool {
			return !bytes.Contains(e.Body, []byte(heldMark))
		})
		indicators := must(peer.api.Indicators(ctx, federation.IndicatorQuery{Text: w.marked("indicator")}))(t)
		return must(peer.api.Alert(ctx, id))(t).Description == w.marked("description") &&
			len(entries) == 2 && len(indicators.Items) == 1
	})
	file := must(peer.api.OpenFile(ctx, w.file.SHA256))(t)
	content, err := io.ReadAll(file)
	if err := errors.Join(err, file.Close()); err != nil || string(content) != w.marked("content") {
		t.Errorf("%s has the file %q: %v", peer.id, content, err)
	}
	if peer != w.control {
		peer.waitForOffer(t, w.caseID)
	}
}

// checkSearches checks that the origin neither sends a value to the older peer, nor answers its search.
func (w *heldWork) checkSearches(t *testing.T, old *site) {
	t.Helper()
	search := func(from, at *site, value string) federation.Found {
		return must(from.api.Search(t.Context(), ask.SearchQuery{Value: value, Site: at.id}))(t).Items[0]
	}
	if got := search(w.origin, old, w.marked("search")); got.State != federation.SearchUnsupported {
		t.Errorf("the search of %s at the older peer gives %+v", w.origin.id, got)
	}
	if got := search(old, w.origin, "ws-1.example"); got.State != federation.SearchNotSearched {
		t.Errorf("the search of the older peer at %s gives %+v", w.origin.id, got)
	}
	if got := search(w.control, w.origin, w.marked("ioc")); got.Alerts != len(w.titles) {
		t.Errorf("the search of a current peer at %s gives %+v", w.origin.id, got)
	}
}

// restrict retracts, relabels and erases an alert, and waits until the older peer has applied that. The marked work is
// earlier in the stream and in the site log, so the peer has then passed it.
func (w *heldWork) restrict(t *testing.T, old *site) {
	t.Helper()
	ctx, api := t.Context(), w.origin.api
	var copies []string
	for _, a := range []federation.Alert{w.retracted, w.relabelled, w.erased} {
		copies = append(copies, old.onlyCopy(t, a.Title).ID)
	}
	must(api.Update(ctx, w.retracted.ID, federation.AlertPatch{Retraction: "a test"}))(t)
	must(api.Update(ctx, w.relabelled.ID, federation.AlertPatch{TLP: federation.TLPRed, Description: new(w.marked("red"))}))(t)
	erasure := must(api.Erase(ctx, ask.NewErasure{Target: federation.EraseAlert, ID: w.erased.ID, Reason: "a secret"}))(t)
	natstest.Within(t, sitetest.Timeout, "the older peer has the restrictions of "+w.origin.id, func() bool {
		isShared := func(id string) bool { return must(old.api.Alert(ctx, id))(t).Retraction == nil }
		isUnconfirmed := func(s federation.SiteErasure) bool { return s.State != federation.ErasureConfirmed }
		return !slices.ContainsFunc(copies, isShared) && !slices.ContainsFunc(must(api.Erasure(ctx, erasure.ID))(t).Sites, isUnconfirmed)
	})
	if a := must(old.api.Alert(ctx, copies[2]))(t); a.Title == w.erased.Title {
		t.Errorf("the older peer has confirmed the erasure, but has %+v", a)
	}
}

// onlyCopy waits until the site has exactly one alert with a title, and returns it.
func (s *site) onlyCopy(t *testing.T, title string) federation.Alert {
	t.Helper()
	var copies []federation.Alert
	natstest.Within(t, sitetest.Timeout, s.id+" has one alert "+title, func() bool {
		page, err := s.api.Alerts(t.Context(), ask.AlertFilter{})
		copies = slices.DeleteFunc(page.Items, func(c federation.Alert) bool { return c.Title != title })
		return err == nil && len(copies) == 1
	})
	return copies[0]
}

// awaitRelayTo waits until the primary forwards the alerts of the site to a peer.
func (s *site) awaitRelayTo(t *testing.T, peer *site) {
	t.Helper()
	natstest.Within(t, sitetest.Timeout, "the primary forwards from "+s.id+" to "+peer.id, func() bool {
		ledger, err := s.api.Deliveries(t.Context())
		return err == nil && slices.ContainsFunc(ledger.Deliveries, func(d federation.Delivery) bool {
			return string(d.Peer) == peer.id && d.Direction == federation.Outbound && d.PassedBy != ""
		})
	})
}

// publishMarkedPolicy tries and publishes a policy with a marked name, and returns its number.
func (s *site) publishMarkedPolicy(t *testing.T) int64 {
	t.Helper()
	file := s.upload(t, "policy.yaml", "name: "+heldMark+"\n")
	files := []federation.PolicyFile{{Path: file.Name, SHA256: file.SHA256, Size: file.Size}}
	must(s.api.TryPolicy(t.Context(), files))(t)
	return must(s.api.PublishPolicy(t.Context(), files))(t).Policy.Number
}

func (s *site) awaitPolicy(t *testing.T, number int64) {
	t.Helper()
	natstest.Within(t, sitetest.Timeout, s.id+" applies the policy", func() bool {
		overview, err := s.api.Policy(t.Context())
		return err == nil && overview.Policy != nil && overview.Policy.Number == number
	})
}

// awaitOlderPeerProblem waits until the site has the problem for site-c and it is not pending, or has no such problem.
func (s *site) awaitOlderPeerProblem(t *testing.T, want bool) {
	t.Helper()
	natstest.Within(t, sitetest.Timeout, s.id+" has the expected problems", func() bool {
		list, err := s.api.Problems(t.Context())
		own := slices.DeleteFunc(list.Items, func(p federation.SiteProblem) bool {
			return p.Kind != "older_peer" || string(p.Site) != s.id
		})
		if want {
			return err == nil && len(own) == 1 && own[0].Subject == "site-c" && !own[0].Pending
		}
		return err == nil && len(own) == 0
	})
}

// namesOlderPeer checks each place that shows the problem.
func (s *site) namesOlderPeer(t *testing.T, binary string) {
	t.Helper()
	const title = "site-c runs version 0.5.0 or older"
	s.awaitOlderPeerProblem(t, true)
	for path, want := range map[string]string{
		"/health": title, "/wall": title, "/metrics": `aurora_problems{kind="older_peer",site="` + s.id + `"} 1`,
	} {
		natstest.Within(t, sitetest.Timeout, path+" of "+s.id+" has "+want, func() bool {
			request := must(http.NewRequestWithContext(t.Context(), http.MethodGet, s.api.Base()+path, nil))(t)
			response, err := http.DefaultClient.Do(request)
			if err != nil {
				t.Fatal(err)
			}
			defer response.Body.Close()
			return bytes.Contains(must(io.ReadAll(response.Body))(t), []byte(want))
		})
	}
	doctor := exec.CommandContext(t.Context(), binary, "doctor", "--dir", s.dir)
	doctor.Env = s.env
	out, err := doctor.CombinedOutput()
	if doctor.ProcessState.ExitCode() != 5 || !strings.Contains(string(out), title) || !strings.Contains(string(out), "Upgrade site-c") {
		t.Errorf("doctor at %s ends with %v, and prints:\n%s", s.id, err, out)
	}
}

// filesWithMark returns the files in the directory of a site that contain [heldMark]: the database, a stream or a log.
func filesWithMark(t *testing.T, dir string) (found []string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			var content []byte
			if content, err = os.ReadFile(path); bytes.Contains(content, []byte(heldMark)) {
				found = append(found, path)
			}
		}
		if errors.Is(err, fs.ErrNotExist) { // a running site deletes files
			return nil
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}
