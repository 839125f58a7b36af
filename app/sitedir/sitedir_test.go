package sitedir_test

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/app/sitedir"
	"github.com/auroramesh/auroramesh/internal/kit/textfile"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/shared/fault"
)

func TestMergeReadsFileAsShellDoesAndPrefersVariables(t *testing.T) {
	text := "# comment\r\nA=1\r\n export B='x # y' # note\nC=\"a \\\"b\\\"\"\nD=p#q # note\nE=\nOWN=file\n" +
		"DATABASE_URL=sqlite:x\nOIDC_CLIENT_SECRET_FILE=/secret\nEMPTY=file"
	own := map[string]string{"OWN": "variable", "DATABASE_URL_FILE": "/url", "OIDC_CLIENT_SECRET": "s", "EMPTY": ""}
	want := maps.Clone(own)
	maps.Copy(want, map[string]string{"A": "1", "B": "x # y", "C": `a "b"`, "D": "p#q", "E": "", "EMPTY": "file"})
	if got, err := sitedir.Merge(text, own); err != nil || !maps.Equal(got, want) {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
	if _, err := sitedir.Merge("A=1\nPASSWORD: s3cret\n", own); err == nil ||
		!strings.Contains(err.Error(), "line 2") || strings.Contains(err.Error(), "s3cret") {
		t.Errorf("an invalid line gives %v, want its number without its content", err)
	}
}

func TestVariablesThatDescribeSiteHideDirectoryOfUser(t *testing.T) {
	if _, err := os.Stat("/etc/auroramesh"); err == nil {
		t.Skip("this machine has a site in /etc/auroramesh")
	}
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	t.Setenv("HOME", t.TempDir())
	dir, err := sitedir.Find()
	if err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(string(dir), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(dir.File("site.env"), []byte("FEDERATION_SITE_ID=berlin\nNATS_CA=/ca\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct{ variable, value, want string }{
		{"LOG_LEVEL", "warn", "berlin /ca"},
		{"FEDERATION_SITE_ID", "paris", "paris "},
		{sitedir.Variable, string(dir), "paris /ca"},
	} {
		t.Setenv(step.variable, step.value)
		if s, err := sitedir.Settings(); err != nil || s.SiteID+" "+s.NATSCA != step.want {
			t.Errorf("with %s, the site is %s %s (%v), want %s", step.variable, s.SiteID, s.NATSCA, err, step.want)
		}
	}
	t.Setenv(sitedir.Variable, t.TempDir())
	if _, err := sitedir.Settings(); !fault.Is(err, fault.NotFound) {
		t.Errorf("a named directory without a site gives %v", err)
	}
}

func TestFindReturnsDirectoryWhoseSettingsWereLoaded(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("FEDERATION_IDENTITY_DIR", dir)
	for _, isSite := range []bool{false, true} {
		if got, err := sitedir.Find(); err != nil || (string(got) == dir) != isSite {
			t.Errorf("Find() = %s, %v, if %s has a site.env: %t", got, err, dir, isSite)
		}
		if err := os.WriteFile(filepath.Join(dir, "site.env"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func TestExplainSuggestsSudoOnlyForFilesOfSite(t *testing.T) {
	dir := t.TempDir()
	t.Setenv(sitedir.Variable, dir)
	for path, want := range map[string]bool{filepath.Join(dir, "site.env"): true, "/var/log/eve.json": false} {
		err := sitedir.Explain(fmt.Errorf("reading: %w", &fs.PathError{Op: "open", Path: path, Err: fs.ErrPermission}))
		if got := strings.Contains(err.Error(), "sudo") && fault.Is(err, fault.Forbidden); got != want {
			t.Errorf("%s gives %v", path, err)
		}
	}
}

func TestExportFollowsFileAndRevivesNoVariableOfProcess(t *testing.T) {
	t.Setenv("LISTEN_PID", "7")
	for _, name := range []string{"HTTPS_PROXY", "NO_PROXY"} {
		t.Setenv(name, "") // restores it at the end
		if err := os.Unsetenv(name); err != nil {
			t.Fatal(err)
		}
	}
	own := sitedir.OwnVariables()
	if err := os.Unsetenv("LISTEN_PID"); err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{"HTTPS_PROXY=http://old\nNO_PROXY=.test", "HTTPS_PROXY=http://new"} {
		all, err := sitedir.Merge(text, own)
		if err != nil {
			t.Fatal(err)
		}
		if err := sitedir.Export(all, own); err != nil {
			t.Fatal(err)
		}
	}
	for name, want := range map[string]string{"HTTPS_PROXY": "http://new", "NO_PROXY": "", "LISTEN_PID": ""} {
		if got := os.Getenv(name); got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
}

func TestSettingsAreReadAsEditorsSaveThem(t *testing.T) {
	for name, text := range map[string]string{
		"mark": "\ufeffA=1\r\nB=2\r\n", "CR": "# comment\rA=1\rB=2\r", "UTF-16": "\xFF\xFEA\x00=\x001\x00\n\x00B\x00=\x002\x00",
		"UTF-16 without a mark": "A\x00=\x001\x00",
	} {
		dir := enrol.Dir(t.TempDir())
		if err := os.WriteFile(dir.File(enrol.EnvFile), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		all, err := sitedir.ReadWith(dir, nil)
		isRead := err == nil && all["A"] == "1" && all["B"] == "2"
		if lacksMark := strings.HasSuffix(name, "without a mark"); isRead == lacksMark || errors.Is(err, textfile.ErrNoMark) != lacksMark {
			t.Errorf("%s: got %q, %v", name, all, err)
		}
	}
}
