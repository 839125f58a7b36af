package topology

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/internal/mesh/findings"
	"github.com/auroramesh/auroramesh/internal/mesh/meshtree"
	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// writeOverview prints the summary, the findings, the problems, and each site below its hub.
func writeOverview(w io.Writer, t federation.Topology, found ...problems.Problem) {
	t = findings.Explain(t)
	summary, lines := problems.Overview(t, found)
	fmt.Fprintln(w, output.Plain(summary))
	for _, l := range lines {
		if l.Title != summary {
			fmt.Fprintf(w, "\n%s\n", output.Plain(l.Title))
		}
		output.WriteCause(w, l)
	}
	fmt.Fprintln(w)
	for _, hub := range meshtree.New(t).Hubs {
		if hub.Parent == nil {
			writeNode(w, hub, "")
		}
	}
	fmt.Fprintln(w)
}

// writeNode completes the current line with a node, and prints its children after indent.
func writeNode(w io.Writer, n *meshtree.Node, indent string) {
	parts := []string{n.Name, n.Problem}
	if labels := n.Labels(); len(labels) > 0 {
		parts[0] += " (" + strings.Join(labels, ", ") + ")"
	}
	if ms := n.RoundTrip(); ms != nil && n.Parent != nil {
		parts = append(parts, formatRoundTrip(ms))
	}
	fmt.Fprintln(w, output.Plain(strings.Join(slices.DeleteFunc(parts, func(s string) bool { return s == "" }), "  ")))
	for i, child := range n.Children {
		branch, below := "├─ ", "│  "
		if i == len(n.Children)-1 {
			branch, below = "└─ ", "   "
		}
		fmt.Fprint(w, indent, branch)
		writeNode(w, child, indent+below)
	}
}
