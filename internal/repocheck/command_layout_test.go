package repocheck_test

import (
	"strings"
	"testing"
)

const (
	commandMain   = "cmd/auroramesh"
	commandGroups = commandMain + "/internal/command/"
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
