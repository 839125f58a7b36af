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
	a.Init()
	a.Serve()
	a.admit(newProcess(t, "site-b")).destroy()
	a.Run("invite", "site-d")
	c := a.add("site-c")
	c.prints("auroramesh peer-key pin site-b KEY", "doctor")

	key := regexp.MustCompile(`site-b +(U\w+)`).FindStringSubmatch(a.Run("peer-key"))
	if key == nil {
		t.Fatal("the primary does not list the key of site-b")
	}
	c.Run("peer-key", "pin", "site-b", key[1])
	if out := c.Run("doctor"); strings.Contains(out, "no pinned key") {
		t.Errorf("after the key was pinned, doctor prints %s", out)
	}
}
