package main

import (
	"slices"
	"strings"
	"testing"
)

func TestShortHelpFitsOneScreenAndListsRealCommands(t *testing.T) {
	var short, all strings.Builder
	if execute([]string{"--help"}, nil, &short, &short) != 0 || execute([]string{"help", "--all"}, nil, &all, &all) != 0 {
		t.Fatal(short.String(), all.String())
	}
	lines := strings.Split(short.String(), "\n")
	if len(lines) > 24 || slices.ContainsFunc(lines, func(l string) bool { return len(l) > 80 }) {
		t.Errorf("the help is larger than a screen:\n%s", &short)
	}
	for _, c := range slices.Concat(daily, running) {
		for name := range strings.SplitSeq(c.command, ", ") {
			if !strings.Contains(all.String(), "\n  "+name+" ") || !strings.Contains(short.String(), "\n  "+c.command+" ") {
				t.Errorf("%s is not in both lists", name)
			}
		}
	}
}
