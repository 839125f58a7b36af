// Package completion implements "auroramesh completion": print the script for a shell, and answer the requests of this
// script.
package completion

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/siteclient"
	"github.com/auroramesh/auroramesh/internal/kit/textutil"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// LineVariable is the variable in which a shell passes the command line up to the cursor. The program then prints the
// possible words, one per line.
const LineVariable = "AURORAMESH_COMPLETION"

// completionScripts contains one script per shell.
var completionScripts = map[string]string{
	"bash": `_auroramesh() {
	local IFS=$'\n'
	COMPREPLY=($(AURORAMESH_COMPLETION="${COMP_LINE:0:COMP_POINT}" "${COMP_WORDS[0]}" 2>/dev/null))
}
complete -o default -F _auroramesh auroramesh
`,
	"zsh": `#compdef auroramesh
_auroramesh() {
	local -a found
	found=(${(f)"$(AURORAMESH_COMPLETION="${(j: :)words[1,CURRENT]}" "${words[1]}" 2>/dev/null)"})
	if (( $#found )); then compadd -a found; else _files; fi
}
compdef _auroramesh auroramesh
`,
	"fish": `complete -c auroramesh -a '(AURORAMESH_COMPLETION=(commandline -cp) auroramesh 2>/dev/null)'
`,
}

// Command contains the flags of "auroramesh completion".
type Command struct {
	Shell string `arg:"" enum:"bash,zsh,fish" help:"bash, zsh or fish."`
}

// Help returns the details for --help.
func (*Command) Help() string {
	return `The script completes commands, flags, severities, and the IDs of sites and links.

Run one of these lines in a terminal, or add it to the startup file of the shell:
  source <(auroramesh completion bash)
  source <(auroramesh completion zsh)
  auroramesh completion fish | source`
}

// Run prints the script for a shell.
func (c *Command) Run(env *program.Env) error {
	_, err := fmt.Fprint(env.Out, completionScripts[c.Shell])
	return err
}

// typed is the part of a command line before the word at the cursor.
type typed struct {
	node       *kong.Node
	positional int              // number of arguments so far
	flag       *kong.Flag       // the flag whose value is next, or nil
	flags      siteclient.Flags // the flags that select a site
}

// Print prints the words that can replace the last word of a command line.
func Print(ctx context.Context, env *program.Env, root *kong.Node, line string) {
	words := strings.Fields(line)
	if len(words) == 0 || strings.TrimRight(line, " \t") != line {
		words = append(words, "")
	}
	last := words[len(words)-1]
	t := typed{node: root}
	for _, word := range words[min(1, len(words)-1) : len(words)-1] {
		t.add(word)
	}
	var found []string
	switch {
	case t.flag != nil:
		found = predict(ctx, env, t.flag.Value, t.flags)
	case strings.HasPrefix(last, "-"):
		for _, f := range flagsOf(t.node) {
			if !f.Hidden {
				found = append(found, "--"+f.Name)
			}
		}
	default:
		node := t.node
		if t.positional == 0 {
			for _, child := range node.Children {
				if !child.Hidden {
					found = append(found, child.Name)
				}
			}
			if node.DefaultCmd != nil {
				node = node.DefaultCmd
			}
		}
		if t.positional < len(node.Positional) {
			found = append(found, predict(ctx, env, node.Positional[t.positional], t.flags)...)
		}
	}
	for _, word := range found {
		if strings.HasPrefix(word, last) {
			fmt.Fprintln(env.Out, word) // the shell may have closed the pipe
		}
	}
}

// add processes one complete word.
func (t *typed) add(word string) {
	if t.flag != nil {
		switch t.flag.Name {
		case "api-base":
			t.flags.APIBase = word
		case "context":
			t.flags.Context = word
		}
		t.flag = nil
		return
	}
	if strings.HasPrefix(word, "-") {
		for _, f := range flagsOf(t.node) {
			if (word == "--"+f.Name || f.Short != 0 && word == "-"+string(f.Short)) && !f.IsBool() {
				t.flag = f
			}
		}
		return
	}
	at := slices.IndexFunc(t.node.Children, func(n *kong.Node) bool { return n.Name == word })
	if at < 0 || t.positional > 0 {
		t.positional++
		return
	}
	t.node = t.node.Children[at]
}

// flagsOf returns the flags of a command and of its default subcommand.
func flagsOf(n *kong.Node) []*kong.Flag {
	all := slices.Concat(n.AllFlags(false)...)
	if n.DefaultCmd != nil {
		all = append(all, n.DefaultCmd.Flags...)
	}
	return all
}

// predict returns the known values of a flag or an argument. The tag "predict" names their kind.
func predict(ctx context.Context, env *program.Env, v *kong.Value, flags siteclient.Flags) []string {
	if v.Enum != "" {
		return strings.Split(v.Enum, ",")
	}
	switch v.Tag.Get("predict") {
	case "severity":
		return textutil.Strings(federation.Severities())
	case "status":
		return textutil.Strings(federation.AlertStatuses())
	case "case-status":
		return textutil.Strings(ask.CaseStatuses())
	case "tlp":
		return textutil.Strings(federation.TLPs())
	case "order":
		return textutil.Strings(federation.AlertOrders())
	case "context":
		all, err := siteclient.ReadContexts()
		if err != nil {
			return nil // a completion has no place for an error
		}
		return slices.Sorted(maps.Keys(all))
	case "site":
		var ids []string
		for _, s := range topologyFor(ctx, env, flags).Sites {
			ids = append(ids, string(s.ID))
		}
		return ids
	case "link":
		var ids []string
		for _, l := range topologyFor(ctx, env, flags).Links {
			ids = append(ids, l.ID)
		}
		return ids
	}
	return nil
}

// topologyFor returns the topology that a site reports, or an empty one if the site does not answer within a second.
func topologyFor(ctx context.Context, env *program.Env, f siteclient.Flags) federation.Topology {
	for variable, flag := range map[string]*string{
		"AURORA_API": &f.APIBase, "AURORAMESH_API_KEY": &f.APIKey, "AURORAMESH_API_KEY_FILE": &f.APIKeyFile,
	} {
		if *flag == "" && f.Context == "" {
			*flag = os.Getenv(variable)
		}
	}
	if base := os.Getenv("AURORAMESH_API_BASE"); base != "" && f.Context == "" {
		f.APIBase = base
	}
	f.Timeout = time.Second
	client, err := f.Client(env, apiclient.Attempts(1))
	if err != nil {
		return federation.Topology{}
	}
	topology, err := client.Topology(ctx)
	if err != nil {
		return federation.Topology{}
	}
	return topology
}
