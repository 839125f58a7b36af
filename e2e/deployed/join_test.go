//go:build linux

package deployed_test

import (
	"crypto/tls"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
)

func TestJoinNamesWhyItRejectsTokenAndChangesNothing(t *testing.T) {
	t.Parallel()
	a, foreign := newMachine(t, "site-a"), newMachine(t, "other")
	a.Init()
	a.Serve()
	foreign.Init()
	expired, expiry := a.Invite("site-e", "--expires", "1s"), time.Now().Add(time.Second)
	replaced := a.Invite("site-b")
	token := a.Invite("site-b")
	withdrawn := a.Invite("site-w")
	a.Run("authority", "revoke", "site-w")

	b := newMachine(t, "site-b")
	file := filepath.Join(b.Home, "mail.txt")
	mail := "Please run:\r\n> auroramesh join " + token[:70] + "\r\n> " + token[70:] + "\r\nThanks\r\n"
	if err := os.WriteFile(file, []byte(mail), 0o600); err != nil {
		t.Fatal(err)
	}
	b.Run(append([]string{"join", file}, b.AddressFlags()...)...)
	before := b.files()
	if out := b.Run("join", token); !strings.Contains(out, "already joined") || len(before) != len(b.files()) {
		t.Errorf("the same join again printed %q", out)
	}
	b.fails("from another mesh", "join", foreign.Invite("site-b"))
	b.fails("for another site", "join", a.Invite("site-c"))

	natstest.Eventually(t, "the invitation has expired", func() bool { return time.Now().After(expiry) })
	register := a.files()["authority/register.json"]
	empty := newMachine(t, "empty")
	empty.fails("already used", "join", token)
	empty.fails("expired", "join", expired)
	empty.fails("incomplete", "join", token[:len(token)-20])
	empty.fails("not a token", "join", "site-b")
	empty.fails("withdrawn or replaced", "join", replaced)
	empty.fails("withdrawn or replaced", "join", withdrawn)
	empty.fails("belongs to another mesh", "join", foreign.Invite("site-f", "--hub", a.LeafnodeAddress))
	if _, err := os.Stat(empty.Dir); err == nil {
		t.Error("a rejected join has left the directory of the site")
	}
	if a.files()["authority/register.json"] != register {
		t.Error("a rejected join has changed the register")
	}
	b.Serve()
	crosses(t, b.deployed, a.deployed, 0, "after all attempts")
}

func TestKilledJoinCanBeRepeated(t *testing.T) {
	t.Parallel()
	a := newMachine(t, "site-a")
	a.Init()
	a.Serve()
	// The files appear in this order. The request lies between join.key and site.key.
	steps := []string{"functions.nk", "join.key", "the answer", "site.key", "ca.crt", "site.env", "site.conf", "auroramesh.db"}
	for i, step := range steps {
		m := newMachine(t, "site-"+string(rune('b'+i)))
		args := append([]string{"join", a.Invite(m.ID)}, m.AddressFlags()...)
		register := filepath.Join(a.Dir, "authority", "register.json")
		unused, err := os.Stat(register)
		if err != nil {
			t.Fatal(err)
		}
		join := sitetest.Start(t, m.Home, "join", m.Env, sitetest.Program(m.t), args...)
		for reached := false; !reached; { // without a pause, because a step takes a millisecond
			_, err := os.Stat(filepath.Join(m.Dir, step))
			if now, _ := os.Stat(register); step == "the answer" && !os.SameFile(now, unused) {
				err = nil
			}
			if ended, failed := join.Ended(); ended && failed != nil {
				t.Fatalf("join ended before %s: %v", step, failed)
			}
			reached = err == nil
		}
		join.Kill(t)
		m.Run(args...)
		if _, err := tls.LoadX509KeyPair(filepath.Join(m.Dir, "site.crt"), filepath.Join(m.Dir, "site.key")); err != nil {
			t.Errorf("killed after %s: %v", step, err)
		}
		m.Serve()
		crosses(t, m.deployed, a.deployed, 0, "killed after "+step)
		a.hasPinned(m)
		m.hasPinned(a)
		m.Stop()
	}
}
