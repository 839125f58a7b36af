package main

import (
	"os"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/app/sitedir"
)

func TestConfigLeavesOutUnreadableDirectoryUnlessItIsNamed(t *testing.T) {
	if _, err := os.Stat("/etc/auroramesh"); err == nil {
		t.Skip("this machine has a site in /etc/auroramesh")
	}
	useEmptyHome(t)
	t.Setenv(sitedir.Variable, "")
	t.Setenv("LOG_LEVEL", "warn")
	dir, err := sitedir.Find()
	if err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(dir.File("site.env"), 0o700); err != nil { // not even root can read a directory as a file
		t.Fatal(err)
	}
	run := func(args ...string) (code int, out, errs string) {
		var o, e strings.Builder
		code = execute(args, strings.NewReader(""), &o, &e)
		return code, o.String(), e.String()
	}
	code, out, errs := run("config", "show")
	if code != 0 || !strings.Contains(out, "warn") || !strings.Contains(errs, "warning: ") ||
		!strings.Contains(errs, string(dir)) {
		t.Errorf("exit code %d, want 0 and a warning:\n%s", code, errs)
	}
	if code, out, _ := run("config", "show", "--dir", string(dir)); code == 0 || out != "" {
		t.Errorf("with --dir: exit code %d, want an error:\n%s", code, out)
	}
}
