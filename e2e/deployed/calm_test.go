//go:build linux

package deployed_test

import (
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// addBehind lets a site with the default intervals join this primary, and returns it with its line.
func (m *machine) addBehind(id string) (*machine, *linkproxy.Proxy) {
	line := natstest.LinkProxy(m.t, m.LeafnodeAddress)
	return m.admit(newMachine(m.t, id).withDefaults(), "--hub", line.Addr()), line
}

func (m *machine) withDefaults() *machine {
	m.Env = slices.DeleteFunc(m.Env, func(v string) bool { return strings.HasPrefix(v, "FEDERATION_") })
	return m
}

// logLacks fails for each line of the logs that contains one of the texts.
func logLacks(t *testing.T, sites []*machine, texts ...string) {
	t.Helper()
	for _, m := range sites {
		for line := range strings.Lines(m.Log()) {
			if slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(line, text) }) {
				t.Error(line)
			}
		}
	}
}

func TestJoinDisturbsNoLinkAndItsSiteCanUseStandby(t *testing.T) {
	t.Parallel()
	berlin := newMachine(t, "berlin")
	berlin.Init()
	berlin.Serve()
	london := berlin.addStandby("london")
	berlin.listsAs("current", london)
	paris := berlin.add("paris")
	oslo, line := berlin.addBehind("oslo")
	all := []*machine{berlin, london, paris, oslo}
	exchange("after the joins", 4, all...)
	berlin.listsAs("current", all[1:]...)
	logLacks(t, all, "transport_disconnected", "request rejected", "repeat its request")

	line.Set(linkproxy.Cut) // the link between the hubs is older than oslo
	exchange("through both hubs", 8, all...)
}

func TestLineThatTheMeshFillsStaysHealthy(t *testing.T) {
	const alerts = 300
	berlin := newMachine(t, "berlin").withDefaults()
	berlin.Init()
	berlin.Serve()
	all := []*machine{berlin}
	var slow *machine
	var line *linkproxy.Proxy
	for _, id := range []string{"london", "paris", "oslo", "nuuk"} {
		slow, line = berlin.addBehind(id)
		all = append(all, slow)
	}
	exchange("on good lines", len(all), all...)
	line.LimitRate(256_000 / 8)
	for i := range alerts {
		a, _, _, err := slow.api[0].Raise(t.Context(), federation.NewAlert{
			Title: fmt.Sprint("Scan ", i), Source: "ids", Severity: federation.High, Description: rand.Text(),
		})
		if err == nil {
			_, err = slow.api[0].AppendTimeline(t.Context(), a.ID, ask.TimelineInput{Kind: federation.EntryNote, Text: rand.Text()})
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, m := range all[:len(all)-1] {
		natstest.Within(t, 5*time.Minute, m.id+" has the last note", func() bool {
			list, err := m.api[0].Alerts(t.Context(), ask.AlertFilter{Page: ask.Page{Limit: 1}})
			if err != nil || list.Total < alerts+len(all) {
				return false
			}
			timeline, err := m.api[0].Timeline(t.Context(), list.Items[0].ID)
			return err == nil && len(timeline.Items) > 0
		})
	}
	logLacks(t, all, "link status changed", "ERROR")
}
