package enrol_test

import (
	"crypto/tls"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/identity"
)

func TestParseTokenRejectsEveryShortenedOrChangedToken(t *testing.T) {
	dir, l := enrol.Dir(t.TempDir()), enrol.Layout{Hosts: []string{"hub.example.org"}, Days: 1}
	if err := dir.Init("site-a", l, time.Now()); err != nil {
		t.Fatal(err)
	}
	own, err := identity.Load(string(dir))
	if err != nil {
		t.Fatal(err)
	}
	var text string
	err = enrol.WithAuthority(dir.Authority(), func(a *authority.Authority) (err error) {
		invited := enrol.Layout{Days: 1, PolicyPublisher: "site-c"}
		text, err = enrol.Invite(a, "site-b", own.Key(), invited, time.Hour, time.Now())
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	token, err := enrol.ParseToken("auroramesh join '" + text + "'\n")
	if err != nil || token.Site != "site-b" || token.Primary != "site-a" || token.PrimaryKey != own.Key() ||
		strings.Join(token.Hubs, " ") != "hub.example.org:7422" || token.PolicyPublisher != "site-c" {
		t.Errorf("the token is for %s of %s at %v: %v", token.Site, token.Primary, token.Hubs, err)
	}
	for i := range len(text) - 1 { // the last character has unused bits
		other := "A"
		if text[i] == 'A' {
			other = "B"
		}
		for _, bad := range []string{text[:i], text[:i] + other + text[i+1:]} {
			if _, err := enrol.ParseToken(bad); !fault.Is(err, fault.Invalid) {
				t.Fatalf("a token that differs from character %d on gives %v, want that it is invalid", i, err)
			}
		}
	}
}

func TestRotateWorksAfterDirectoryOfSiteWasDeleted(t *testing.T) {
	dir, l := t.TempDir(), enrol.Layout{Days: 1}
	if _, err := enrol.Init(dir, "site-a", l, time.Now()); err != nil {
		t.Fatal(err)
	}
	err := enrol.WithAuthority(dir, func(a *authority.Authority) error {
		copied, err := enrol.Enrol(a, "site-b", l, time.Now())
		if err := errors.Join(err, os.RemoveAll(copied)); err != nil {
			return err
		}
		files, err := enrol.Rotate(a, "site-b", 1, time.Hour, time.Now())
		if err == nil {
			_, err = tls.LoadX509KeyPair(files[0], files[1])
		}
		return err
	})
	if err != nil {
		t.Error(err)
	}
}

func TestPrepareCorrectsPathsOfMovedDirectory(t *testing.T) {
	parent := t.TempDir()
	old, dir := enrol.Dir(parent+"/site"), enrol.Dir(parent+"/site-moved")
	if err := old.CreateSingle("site-a", enrol.Layout{Days: 1}, time.Now()); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(string(old), string(dir)); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{string(old), ""} {
		if from, err := dir.Prepare(); err != nil || from != want {
			t.Errorf("Prepare() = %q, %v, want %q", from, err, want)
		}
	}
	if s, err := dir.Read(); err != nil || !s.Single || s.CertFile != dir.File("server.crt") {
		t.Errorf("the site is %+v, %v", s, err)
	}
	env, err := os.ReadFile(dir.File(enrol.EnvFile))
	if err != nil || strings.Count(string(env), string(old)) != strings.Count(string(env), string(dir)) {
		t.Errorf("site.env still has the old path: %s, %v", env, err)
	}
}
