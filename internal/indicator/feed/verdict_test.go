package feed_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/auroramesh/auroramesh/internal/indicator/feed"
)

func TestRowThatExcludesItsValueIsSkippedAndNamed(t *testing.T) {
	for text, why := range map[string]string{
		"IndicatorType,IndicatorValue,Action\nDomainName,a.example,Block\nDomainName,b.example,Allowed": "allows",
		"value,ExpirationTime\na.example,never\nb.example,2020-01-01T00:00:00.0000000":                  "end has passed",
		"value,until\na.example,2027/03/02\nb.example,1600000000":                                       "end has passed",
		"value,ExpirationDateTime [UTC]\na.example,\nb.example,\"1/2/2020, 9:15:00.000 AM\"":            "end has passed",
		"value,expiration_timestamp\na.example,\nb.example,2020-01-01T00:00:00Z":                        "end has passed",
		"value,Valid-Until (UTC)\na.example,\nb.example,2020-01-01":                                     "end has passed",
		"value,deleted_at\na.example,0001-01-01T00:00:00Z\nb.example,2020-01-01":                        "deleted",
		"value,RevokedOn\na.example,2099-01-01\nb.example,2020-01-01":                                   "deleted",
		"value,End date\na.example,\nb.example,2020-01-01":                                              "end has passed",
		"value,action\na.example,Block\nb.example,Do not block":                                         "allows",
		"domain,is_deleted\na.example,0\nb.example,1":                                                   "deleted",
		"domain,Active\na.example,True\nb.example,False":                                                "deleted",
		"rpz.example. IN NS localhost.\na.example CNAME .\nb.example 60 IN CNAME rpz-passthru.":         "allows",
		"||a.example^\n@@||b.example^":                                                                  "allows",
		"local-zone: \"a.example\" refuse\nlocal-zone: \"b.example\" always_transparent":                "allows",
		"a.example (not allowed)\nb.example (false positive)":                                           "allows",
		"domain,email\na.example,abuse@hoster.example":                                                  "contacts",
		"domain,analyst_email\na.example,kim@soc.example":                                               "further column",
		`{"value":"a.example"}` + "\n" + `{"value":"b.example","revoked":true}`:                         "deleted",
	} {
		if got, list := read(t, feed.Source{}, text); got != "a.example" || !omits(list, why) || len(list.Rejected) > 0 {
			t.Errorf("%q: got %+v", text, list)
		}
	}
	expectValues(t, feed.Source{}, [][2]string{{"10.0.0.0/8", "10.0.0.0/8"}})
}

func TestActionInLogIsNoVerdict(t *testing.T) {
	const list = "indicator,action\n192.0.2.1,allowed\n192.0.2.2,blocked"
	expectValues(t, feed.Source{}, [][2]string{
		{"ip,action\n192.0.2.1,allowed\n192.0.2.2,blocked\n192.0.2.3,whitelisted", "192.0.2.1 192.0.2.2"},
		{"ip,dst_port,action\n192.0.2.1,443,pass", "192.0.2.1"},
		{"ip,action\n192.0.2.1,allow\n192.0.2.2,block", "192.0.2.2"},
		{"ip,verdict\n192.0.2.1,allowed\n192.0.2.2,blocked", "192.0.2.2"},
		{list, "192.0.2.2"},
	})
	expectValues(t, feed.Source{KeepAllowed: true}, [][2]string{
		{list, "192.0.2.1 192.0.2.2"},
		{"192.0.2.1 allowed\n192.0.2.2 deleted", "192.0.2.1"},
	})
}

func TestRangeBecomesNetworks(t *testing.T) {
	for _, format := range []string{"", "csv"} {
		expectValues(t, feed.Source{Format: format}, [][2]string{
			{"192.0.2.30 - 192.0.2.40", "192.0.2.30/31 192.0.2.32/29 192.0.2.40"},
			{"192.0.2[.]30 - 192[.]0[.]2[.]39", "192.0.2.30/31 192.0.2.32/29"},
			{"192.0.2(.)96 255.255.255.224", "192.0.2.96/27"},
			{"192.0.2.30 - 39", "192.0.2.30/31 192.0.2.32/29"},
			{"2001:db8::-2001:db8::ff", "2001:db8::/120"},
			{"192.0.2.96 255.255.255.224\n192.0.2.0/255.255.255.252\n192.0.2.8 0.0.0.7", "192.0.2.96/27 192.0.2.0/30 192.0.2.8/29"},
			{"192.0.2.0\t192.0.2.255\t24\tabuse@hoster.example", "192.0.2.0/24"},
			{"Start\tEnd\temail\n192.0.2.1\t192.0.2.3\tkim@hoster.example", "192.0.2.1 192.0.2.2/31"},
			{"ip,prefix_length\n192.0.2.0,25", "192.0.2.0/25"},
			{"192.0.2.1 192.0.2.9", "192.0.2.1 192.0.2.9"},
			{"192.0.2.7\n192.0.2.9 - 192.0.2.1\n192.0.2.1 - 203.0.113.1\n192.0.2.0 255.0.255.0", "192.0.2.7"},
		})
	}
}

func TestListsOfOtherProgramsAreRead(t *testing.T) {
	indicator := func(id, pattern string) string {
		return fmt.Sprintf(`{"type":"indicator","id":"indicator--%s","valid_from":"2026-01-01T00:00:00","pattern":%q}`+"\n",
			id, pattern)
	}
	expectValues(t, feed.Source{}, [][2]string{
		{"#fields\tindicator\tindicator_type\tmeta.source\n192.0.2.1\tIntel::ADDR\tx\na.example\tIntel::DOMAIN\tx", "192.0.2.1 a.example"},
		{`{"cidr":"192.0.2.0/26"}` + "\n" + `{"type":"metadata","terms":"https://list.example/"}`, "192.0.2.0/26"},
		{indicator("1", "[hostname:value = 'a.example']") + indicator("2", `[url:value = 'http://b.example/?q=\'x\'']`),
			"a.example http://b.example/?q='x'"},
		{indicator("1", "[domain-name:value = 'a.example' AND domain-name:value != 'b.example']"), "a.example"},
		{indicator("1", "[ipv4-addr:value = '192.0.2.0/24' AND ipv4-addr:value != '192.0.2.1']"), ""},
	})
}

func TestJSONLinesKeepLabelsAtAnyLevel(t *testing.T) {
	_, list := read(t, feed.Source{}, `{"ip":"192.0.2.1","meta":{"tlp":"red"}}
		{"ip":"192.0.2.2","tags":["c2"]}
		{"type":"metadata","tlp":"amber+strict"}`)
	if len(list.Items) != 2 || list.Items[0].TLP != "red" || list.Items[1].TLP != "amber+strict" {
		t.Errorf("got %+v", list)
	}
}

func TestMISPFeedDownloadsOnlyChangedEvents(t *testing.T) {
	const id = "00000000-0000-4000-8000-00000000000"
	var version, downloads atomic.Int32
	url := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "manifest.json") {
			fmt.Fprintf(w, `{"%s1":{"timestamp":"1"},"%s2":{"timestamp":%d}}`, id, id, version.Load())
			return
		}
		fmt.Fprintf(w, `{"Event":{"Attribute":[{"type":"domain","to_ids":true,"value":"n%d.example"}]}}`, downloads.Add(1))
	})
	s := feed.Source{Location: url + "/manifest.json", Cache: new(feed.Cache), Now: today}
	for i, want := range []int32{2, 2, 3} {
		version.Store(int32(i / 2))
		if list, err := s.Read(t.Context()); err != nil || len(list.Items) != 2 || downloads.Load() != want {
			t.Errorf("reading %d: %d downloads, want %d: %+v, %v", i, downloads.Load(), want, list, err)
		}
	}
}
