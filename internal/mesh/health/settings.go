package health

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/machines"
	"github.com/auroramesh/auroramesh/internal/mesh/problems"
)

// changeTime is the time that an operator has to give a changed setting to all machines.
const changeTime = 10 * time.Minute

// settings checks that all machines of the site have the same settings.
func (p *probe) settings(context.Context) ([]problem, error) {
	reports, err := p.reports()
	return OfSettings(reports, time.Now()), err
}

// OfSettings returns a problem if machines differ in a setting that they must share.
func OfSettings(reports []machines.Report, now time.Time) []problems.Problem {
	names := map[string]bool{}
	for _, r := range reports {
		for name := range r.Values {
			names[name] = true
		}
	}
	var differences []string
	isUrgent := false
	for _, name := range slices.Sorted(maps.Keys(names)) {
		byValue := map[string][]string{}
		for i, r := range reports {
			value, ok := r.Values[name]
			if !ok { // the version, or another setting, differs
				continue
			}
			byValue[value] = append(byValue[value], r.Machine)
			isUrgent = isUrgent || slices.ContainsFunc(reports[:i], func(o machines.Report) bool {
				other, ok := o.Values[name]
				hasLasted := now.Sub(r.Since[name]) >= changeTime && now.Sub(o.Since[name]) >= changeTime
				return ok && other != value && hasLasted && r.Version != "" && o.Version == r.Version
			})
		}
		if len(byValue) > 1 {
			differences = append(differences, describeDifference(name, byValue))
		}
	}
	if differences == nil {
		return nil
	}
	all := found(strings.Join(differences, "; "), "Make it equal on all machines: see auroramesh machines set --help.")
	if all[0].Title = "The machines have different settings"; isUrgent {
		all[0].Kind = problems.Settings
		all[0].Detail += " This has lasted for ten minutes."
	}
	return all
}

// describeDifference names first the machines with the rarest value.
func describeDifference(name string, byValue map[string][]string) string {
	groups := slices.SortedFunc(maps.Values(byValue), func(a, b []string) int {
		if len(a) != len(b) {
			return len(a) - len(b)
		}
		return slices.Compare(a, b)
	})
	return fmt.Sprintf("%s on %s differs from that on %s", name, list(groups[0]), list(slices.Concat(groups[1:]...)))
}
