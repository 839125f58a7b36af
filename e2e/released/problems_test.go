//go:build linux

package released_test

import (
	"bytes"
	"encoding/json"
	"slices"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// addProblemOutputs waits for the problem with the given ID, and adds the JSON output of the commands for problems.
func (o observer) addProblemOutputs(id string) {
	var list map[string]any
	natstest.Within(o, sitetest.Timeout, "site-a has the problem "+id, func() bool {
		if err := json.Unmarshal([]byte(o.must("problems", "list", "--json")), &list); err != nil {
			o.Fatal(err)
		}
		items, _ := list["items"].([]any)
		items = slices.DeleteFunc(items, func(p any) bool { // a busy machine can cause other problems
			problem, _ := p.(map[string]any)
			isPending, _ := problem["pending"].(bool)
			return problem["id"] != id || isPending
		})
		list["items"] = items
		return len(items) == 1
	})
	o.found.addAll(sectionOutput, outputOf("problems list", string(must(json.Marshal(list))(o.T))))
	o.awaitProblemInHeartbeat()
	o.change("problems mark", id, "--reason", "a test", "--until", "1d")
	o.change("problems unmark", id)
}

// awaitProblemInHeartbeat waits until a heartbeat of site-a names a problem. None does in the first seconds of a site.
func (o observer) awaitProblemInHeartbeat() {
	conn := o.connect(0)
	defer conn.Close()
	beats := must(conn.SubscribeSync("aurora.federation.health.site-a"))(o.T)
	natstest.Within(o, sitetest.Timeout, "a heartbeat names a problem", func() bool {
		return bytes.Contains(must(beats.NextMsg(sitetest.Timeout))(o.T).Data, []byte(`"problems":`))
	})
}

// addMachines adds the JSON output of "machines list", which needs a site with a directory.
func (o observer) addMachines() {
	s := serveSite(o.T, o.binary, initSite(o.T, newest, o.binary))
	defer s.stop(o.T)
	o.see("machines list", "machines", "list", "--dir", s.dir)
}

// fillMarksAndNetworks stores what version 0.6.0 has added at both sites: the mark of a known problem, and a mute rule
// that matches the addresses of a network. The function that it returns checks both at the upgraded sites.
func fillMarksAndNetworks(t *testing.T, sites []*site) (check func(upgraded []*site)) {
	t.Helper()
	ctx, until := t.Context(), time.Now().Add(24*time.Hour)
	for _, s := range sites {
		must(s.api.AddMuteRule(ctx, federation.NewMuteRule{Asset: "10.9.0.0/24", Reason: "scanners", Until: until}))(t)
		natstest.Within(t, sitetest.Timeout, s.id+" marks its dead letter as known", func() bool {
			_, err := s.api.MarkProblem(ctx, s.id+".dead_letters", federation.ProblemMark{Reason: "a test", Until: until})
			return err == nil
		})
	}
	return func(sites []*site) {
		t.Helper()
		for _, s := range sites {
			scan := federation.NewAlert{
				Title: "From the lab", Severity: federation.High, Source: "edr", AffectedAssets: []string{"10.9.0.7"},
			}
			if got := must(s.api.RaiseRecord(ctx, scan))(t).Alert; !got.IsMuted() {
				t.Errorf("%s: the mute rule for the network does not hide %+v", s.id, got)
			}
			natstest.Within(t, sitetest.Timeout, s.id+" has the known problem", func() bool {
				list, err := s.api.Problems(ctx)
				return err == nil && slices.ContainsFunc(list.Items, func(p federation.SiteProblem) bool {
					return p.ID == s.id+".dead_letters" && p.Known != nil && p.Known.Reason == "a test"
				})
			})
		}
	}
}
