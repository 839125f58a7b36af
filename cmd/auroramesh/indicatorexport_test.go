package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestIndicatorsAreListedAndExportedByType(t *testing.T) {
	s := startOpenSite(t)
	var list strings.Builder
	for i := range 250 {
		fmt.Fprintf(&list, "host-%03d.example.com\n", i)
	}
	s.expect(0, "251 values", list.String()+"203.0.113.7\n", "indicators", "import", "-", "--list", "blocked")
	s.expect(0, "1 to 250 of 250\n", "", "indicators", "list", "--type", "domain", "--all")
	s.expect(0, "1 to 1 of 1\n", "", "indicators", "list", "--type", "ip,url")
	s.expect(0, "203.0.113.7/32,1,127\n", "", "indicators", "export", "--type", "ip", "--format", "iprep")
	s.expect(0, "203.0.113.7\n", "", "indicators", "export", "--type", "ipv4", "-")

	path := filepath.Join(t.TempDir(), "domains.txt")
	s.expect(0, "", "", "indicators", "export", "--type", "domain", path)
	s.expect(2, "domain with the format rpz", "", "indicators", "export", "--type", "ip", "--format", "rpz", path)
	if got, err := os.ReadFile(path); err != nil || string(got) != list.String() {
		t.Errorf("the file contains %q, %v", got, err)
	}
}
