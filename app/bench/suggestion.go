package bench

import (
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/internal/kit/textutil"
)

// listNames returns the names and groups of the workloads as text for an error.
func listNames(workloads []Workload) string {
	names, groups := namesAndGroups(workloads)
	return strings.Join(names, ", ") + ", or for several at once: " + strings.Join(groups, ", ")
}

// namesAndGroups returns the names of the workloads and the groups that [matches] accepts.
func namesAndGroups(workloads []Workload) (names, groups []string) {
	for _, w := range workloads {
		names = append(names, w.Name)
		group, _, _ := strings.Cut(w.Name, "-")
		if group != w.Name && matches(group, w.Name) && !slices.Contains(groups, group) {
			groups = append(groups, group)
		}
	}
	return names, groups
}

// suggest returns the beginning of the list of allowed names. The names that are most similar to the unknown name come
// first.
func suggest(unknown string, workloads []Workload) string {
	names, groups := namesAndGroups(workloads)
	similar := mostSimilar(strings.ToLower(unknown), append(groups, names...))
	if len(similar) == 0 {
		return "one of "
	}
	return strings.Join(similar, " or ") + ", or another of "
}

// mostSimilar returns up to three names that begin with the given text. If there are none, it returns the names with
// the smallest edit distance. This distance may be at most one more than a third of the length of the text.
func mostSimilar(text string, names []string) []string {
	var found []string
	smallest := len(text)/3 + 1
	for _, n := range names {
		d := textutil.Distance(text, n)
		if strings.HasPrefix(n, text) {
			d = 0
		}
		if d < smallest {
			found, smallest = nil, d
		}
		if d == smallest {
			found = append(found, n)
		}
	}
	return found[:min(len(found), 3)]
}
