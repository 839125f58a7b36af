//go:build linux

package deployed_test

import (
	"regexp"
	"strings"
	"testing"
)

func TestDoctorNamesLostSiteWithoutPinnedKey(t *testing.T) {
	t.Parallel()
	a := newMachine(t, "site-a")
	a.init()
	a.serve()
	a.add("site-b").destroy()
	a.run("invite", "site-d")
	c := a.add("site-c")
	c.prints("auroramesh peer-key pin site-b KEY", "doctor")

	key := regexp.MustCompile(`site-b +(U\w+)`).FindStringSubmatch(a.run("peer-key"))
	if key == nil {
		t.Fatal("the primary does not list the key of site-b")
	}
	c.run("peer-key", "pin", "site-b", key[1])
	if out := c.run("doctor"); strings.Contains(out, "no pinned key") {
		t.Errorf("after the key was pinned, doctor prints %s", out)
	}
}
