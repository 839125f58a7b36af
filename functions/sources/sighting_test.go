//go:build linux

package sources_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestHitOnBlockListOfEachFirewallGivesSighting(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	panos := func(kind, server, fromAction string) string {
		return "1,2026/12/30 10:00:00,7," + kind + ",,2026/12/30 10:00:00,10.1.0.8," + server + strings.Repeat(",", 22) + fromAction
	}
	const (
		forti  = "logid=1 level=warning srcip=10.1.0.8 "
		ftd    = "%FTD-6-430002: AccessControlRuleAction: Block, SrcIP: 10.1.0.8, "
		asa    = " Dynamic filter dropped blacklisted TCP traffic from inside:10.1.0.8/50123 to outside:"
		sophos = "log_type=ATP log_subtype=Drop threatfeed=mesh src_ip=10.1.0.8 "
	)
	hits := map[string]string{
		"a.example.com":           panos("THREAT,spyware", "192.0.2.53", `sinkhole,"a.example.com",Suspicious Domain(12000000),any,medium`),
		"https://b.example.com/x": panos("THREAT,url", "192.0.2.80", `block-url,"b.example.com/x",(9999),mesh,informational`),
		"203.0.113.1":             panos("TRAFFIC,drop", "203.0.113.1", "deny"+strings.Repeat(",", 66)+"mesh"),
		"c.example.com":           forti + "type=utm subtype=dns action=redirect cat=193 qname=c.example.com",
		"https://d.example.com/x": forti + "type=utm subtype=webfilter action=blocked cat=192 hostname=d.example.com url=/x",
		"203.0.113.2":             forti + "type=traffic subtype=forward action=deny dstip=203.0.113.2 dstthreatfeed=mesh",
		"e.example.com":           ftd + "DstIP: 192.0.2.53, DNSQuery: e.example.com, DNSSICategory: mesh",
		"https://f.example.com/x": ftd + "DstIP: 192.0.2.80, URL: https://f.example.com/x, URLSICategory: mesh",
		"203.0.113.3":             ftd + "DstIP: 203.0.113.3, IPReputationSICategory: mesh",
		"g.example.com":           "%ASA-4-338006:" + asa + "192.0.2.80/80, resolved from local list: g.example.com",
		"203.0.113.4":             "%ASA-4-338008:" + asa + "203.0.113.4/80",
		"h.example.com":           sophos + "log_component=DNS dst_ip=10.1.0.1 url=h.example.com",
		"https://i.example.com/x": sophos + "log_component=Web dst_ip=192.0.2.80 url=https://i.example.com/x",
		"203.0.113.5":             sophos + "log_component=Firewall dst_ip=203.0.113.5",
	}
	var list, log strings.Builder
	for value, line := range hits {
		fmt.Fprintln(&list, value)
		fmt.Fprintln(&log, "<134>"+line)
	}
	publisher := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, &list) }))
	t.Cleanup(publisher.Close)
	address := freeHost() + ":19514"
	s := newSite(t, "{name: fw, syslog: 'tcp://"+address+"'}, {name: mesh, indicators: '"+publisher.URL+"/list.txt'}")
	s.start("alertintake", "indicators", "sitelog", "sources")
	s.awaitState("fw", federation.SourceOK)
	natstest.Eventually(t, "the list is imported", func() bool { n, _ := s.indicators(); return n == len(hits) })
	send(t, "tcp", address, log.String())
	var unseen []federation.Indicator
	defer func() { t.Logf("without a sighting: %+v", unseen) }()
	natstest.Eventually(t, "each value has a sighting", func() bool {
		page, err := s.store.Indicators(t.Context(), federation.IndicatorQuery{Page: federation.Page{Limit: 100}}, s.now())
		if err != nil {
			t.Fatal(err)
		}
		unseen = slices.DeleteFunc(page.Items, func(i federation.Indicator) bool { return len(i.Sightings) > 0 })
		return len(unseen) == 0
	})
}
