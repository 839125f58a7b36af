//go:build unix

package functions

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func folderOf(t *testing.T, script string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", `echo '#!/bin/sh' >run; `+script)
	cmd.Dir = t.TempDir()
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", script, err, out)
	}
	return cmd.Dir
}

func TestInvalidFolderIsNoRelease(t *testing.T) {
	for script, want := range map[string]string{
		`mv run run.py`:                                   "a program with the name run",
		`rm run; mkdir run; touch run/x`:                  "the file run is required",
		`ln -s /etc/passwd users`:                         "a relative link to one within",
		`ln -s ../outside users; touch ../outside`:        "a relative link to one within",
		`ln -s .. parent`:                                 "a relative link to one within",
		`touch .env; ln -s .env conf`:                     "that is released too",
		`mkfifo pipe`:                                     "a regular file",
		`touch 'a:b'`:                                     "the path of a file within the directory",
		`dd if=/dev/null of=a bs=1024 seek=40000; cp a b`: "at most 64 MiB together",
		`touch $(seq 100)`:                                "1 to 100 files",
		`printf '#!/bin/sh\r\n' >run`:                     "Unix line ends",
		`printf '\357\273\277#!/bin/sh\n' >run`:           "without a byte order mark",
		`echo 'print(1)' >run`:                            "#!/usr/bin/env python3",
	} {
		_, _, err := readFolder(folderOf(t, script))
		if err == nil || !strings.Contains(fmt.Sprint(err, fault.Of(err).Fields), want) {
			t.Errorf("after %s, the error is %v, want %q", script, err, want)
		}
	}
}

func TestFolderFollowsOwnLinksAndOmitsHiddenFiles(t *testing.T) {
	files, omitted, err := readFolder(folderOf(t, `mkdir .git __pycache__ d; touch .env team.env .git/x d/a; ln -s d/a b`))
	var paths []string
	for _, f := range files {
		paths = append(paths, f.Path)
	}
	if err != nil || !slices.Equal(paths, []string{"b", "d/a", "run"}) ||
		!slices.Equal(omitted, []string{".env", ".git", "__pycache__", "team.env"}) {
		t.Errorf("got %v without %v, %v", paths, omitted, err)
	}
}

func TestAddNamesFlagsThatNewDefinitionOmits(t *testing.T) {
	on := []federation.FunctionTrigger{federation.OnAlert}
	before := federation.OwnFunction{
		Name: "triage", On: on, Query: "a", From: "berlin", MaxTLP: federation.TLPGreen,
		Allow: []federation.FunctionRight{federation.MayTriage, federation.MayShare},
	}
	after := federation.OwnFunction{Name: "triage", On: on, Query: "b", Allow: before.Allow[1:]}
	got := lostFlags(before.WithDefaults(), after.WithDefaults())
	if want := []string{"--allow triage", "--max-tlp green", "--from berlin"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
