package main

import (
	"os"
	"regexp"
	"runtime/debug"
	"testing"

	"github.com/nats-io/nats.go/micro"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
)

func TestVersionCheckAcceptsSameVersionsAsNATS(t *testing.T) {
	nc := natstest.Bus(t, natstest.Start(t, "site-a"), "site-a", "test").Conn()
	for version, want := range map[string]bool{
		"0.1.0": true, "0.0.0-dev": true, "1.2.3-rc.1+build.5": true,
		"0.0.0-20261225182323-012345678901+dirty": true, "0.2.1-0.20261225182323-7384162abcde": true,
		"dev": false, "": false, "1.2": false, "v1.2.3": false, "1.02.3": false,
	} {
		_, err := micro.AddService(nc, micro.Config{Name: "test", Version: version})
		if (err == nil) != want {
			t.Errorf("NATS registers a service of version %q: %v", version, err)
		}
		if err := checkVersion(version); (err == nil) != want {
			t.Errorf("checkVersion(%q) = %v", version, err)
		}
	}
}

func TestVersionComesFromBuildInformation(t *testing.T) {
	for recorded, want := range map[string]string{
		"v0.2.0": "0.2.0",
		"v0.0.0-20261225182323-7384162abcde+dirty": "0.0.0-20261225182323-7384162abcde+dirty",
		"(devel)": "0.0.0-dev",
		"":        "0.0.0-dev",
	} {
		if got := moduleVersion(&debug.BuildInfo{Main: debug.Module{Version: recorded}}); got != want {
			t.Errorf("the module version %q gives %q, want %q", recorded, got, want)
		}
	}
	if err := checkVersion(moduleVersion(nil)); err != nil {
		t.Errorf("without build information: %v", err)
	}
}

func TestDefaultVersionInDockerfileIsValid(t *testing.T) {
	dockerfile, err := os.ReadFile("../../Dockerfile")
	if err != nil {
		t.Fatal(err)
	}
	version := regexp.MustCompile(`(?m)^ARG VERSION=(.*)$`).FindSubmatch(dockerfile)
	if version == nil {
		t.Fatal("the Dockerfile has no default version")
	}
	if err := checkVersion(string(version[1])); err != nil {
		t.Error(err)
	}
}
