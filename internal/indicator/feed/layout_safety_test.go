package feed_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/indicator/feed"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestRedValueKeepsLabelInMisleadingLayout(t *testing.T) {
	for _, c := range [][2]string{
		{"csv", "# Malicious IP addresses, updated daily\nvalue,tlp\n203.0.113.7,red\n"},
		{"csv", "value,tlp,feed.name\n203.0.113.7,red,x\n"},
		{"", "# TLP:RED\n# ip | first seen\n203.0.113.7 | 2026-01-05\n"},
		{"", "# TLP:RED\n203.0.113.7\n"},
		{"", "TLP:RED\n203.0.113.7\n"},
	} {
		got, list := read(t, feed.Source{Format: c[0]}, c[1])
		if got != "203.0.113.7" || list.Items[0].TLP != federation.TLPRed || len(list.Rejected) > 0 {
			t.Errorf("%q: got %+v", c[1], list)
		}
	}
}

func TestMisleadingLayoutLosesAndInventsNoValue(t *testing.T) {
	expectValues(t, feed.Source{Format: "csv"}, [][2]string{
		{"CVE-2024-3400,firewall\nCVE-2024-21887,gateway\n", "CVE-2024-3400 CVE-2024-21887"},
		{"value,type,reason\nws-12,asset,CVE-2024-3400\n", "ws-12"},
	})
	expectValues(t, feed.Source{}, [][2]string{
		{"video.example##.banner\n||ads.example^\n", "ads.example"},
		{"address=/a.example/b.example/0.0.0.0\n", "a.example b.example"},
		{"# md5 0123456789abcdef0123456789abcdef\nevil.zip\nok.example\n", "evil.zip ok.example"},
		{"|\u00a0|\nok.example\n", "ok.example"},
	})
}

func TestSourceThatCannotBeReadWholeIsRejected(t *testing.T) {
	t.Parallel()
	const bundle = `{"type":"bundle","id":"bundle--1","objects":[]}`
	for text, want := range map[string]string{
		"[" + bundle + "," + bundle + "]": "2 bundles", strings.Repeat("\n", 1_000_001): "lines",
		strings.Repeat("a\n", feed.MaxValues+1): "rejected values",
	} {
		_, err := feed.Source{Location: "-", Stdin: strings.NewReader(text)}.Read(t.Context())
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestDomainThatMayBeFileNameIsRejectedWithRemedy(t *testing.T) {
	const md5 = "0123456789abcdef0123456789abcdef"
	got, list := read(t, feed.Source{}, md5+"\nsetup.zip\ndomain: evil.zip\n")
	if got != md5+" evil.zip" || len(list.Rejected) != 1 || !strings.Contains(fmt.Sprint(list.Rejected), `"domain:"`) {
		t.Errorf("got %q, and rejected %v", got, list.Rejected)
	}
}
