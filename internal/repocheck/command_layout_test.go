package repocheck_test

import (
	"strings"
	"testing"
)

const (
	commandMain   = "cmd/auroramesh"
	commandGroups = commandMain + "/internal/command/"
	// mainLimit is the number of lines that package main must stay below, without its tests.
	mainLimit = 500
)

func TestOnlyMainImportsGroupsOfCommands(t *testing.T) {
	found := false
	for _, f := range files(t) {
		for _, imported := range f.imports {
			if !strings.HasPrefix(imported, module+commandGroups) {
				continue
			}
			found = true
			if f.dir() != commandMain && imported != module+f.dir() {
				t.Errorf("%s imports %s: move the shared code to a package in %s/internal", f.path, imported, commandMain)
			}
		}
	}
	if !found {
		t.Errorf("no file imports a package in %s", commandGroups)
	}
}

func TestPackageMainOfCommandIsSmall(t *testing.T) {
	lines := 0
	for _, f := range files(t) {
		if f.dir() == commandMain && !f.test {
			lines += f.lines
		}
	}
	if lines == 0 || lines >= mainLimit {
		t.Errorf("%s has %d lines, want 1 to %d: put commands in %s", commandMain, lines, mainLimit-1, commandGroups)
	}
}
