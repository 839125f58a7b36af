package stix_test

import (
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/indicator/stix"
)

func TestPatternGivesValuesThatIdentifyItsObject(t *testing.T) {
	const to = "network-traffic:dst_ref"
	for _, c := range [][2]string{
		{"[" + to + ".type = 'ipv4-addr' AND " + to + ".value = '203.0.113.7']", "ip=203.0.113.7"},
		{"[(" + to + ".value = 'a.example') AND network-traffic:dst_port = 443]", "domain=a.example"},
		{"[file:name = 'a AND b' AND file:hashes.'SHA-256' = '1a' AND file:hashes.md5 = '2b']",
			"hash_sha256=1a hash_md5=2b"},
		{"[file:size > 5 AND (file:hashes.MD5 = '2b' OR file:name = 'a')]", "hash_md5=2b"},
		{"[domain-name:value IN ('a.example', 'b.example')]", "domain=a.example domain=b.example"},
		{"[ipv4-addr:value ISSUBSET '203.0.113.0/24']", "ip=203.0.113.0/24"},
		{"[" + to + ".value = '203.0.113.7' AND network-traffic:src_ref.value = '203.0.113.8']", ""},
		{"[" + to + ".value = '203.0.113.7' AND network-traffic:dst_byte_count > 5]", ""},
		{"[file:hashes.MD5 = '2b'] AND [url:value = 'http://a.example/']", ""},
		{"[file:hashes.MD5 NOT = '2b']", ""},
		{"[file:hashes.MD5 = '2b'] REPEATS 5 TIMES", ""},
		{"[file:hashes.MD5 = '2b'", ""},
		{strings.Repeat("(", 1000), ""},
	} {
		terms, ok := stix.ParsePattern(c[0])
		var got []string
		for _, term := range terms {
			got = append(got, string(term.Type)+"="+term.Value)
		}
		if ok != (c[1] != "") || ok && strings.Join(got, " ") != c[1] {
			t.Errorf("%.100s: got %v, %t, want %s", c[0], got, ok, c[1])
		}
	}
}
