package blocklist

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/auroramesh/auroramesh/internal/indicator"
	"github.com/auroramesh/auroramesh/internal/kit/textutil"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// The numbers of values that a report names per risk: that of a request, and that of all indicators.
const maxNamed, maxNamedOfAll = 20, 1000

// maxShown is the number of characters that are shown of a value.
const maxShown = 80

// Report lists the values of a request that the site leaves out, by their risk.
type Report []ask.LeftOutValues

// Add adds a value.
func (r *Report) Add(risk federation.BlockRisk, value string) { r.add(risk, value, maxNamed) }

// AddStored is like [Report.Add], but names as many values as fit into a message.
func (r *Report) AddStored(risk federation.BlockRisk, value string) {
	r.add(risk, textutil.Shorten(value, maxShown), maxNamedOfAll)
}

func (r *Report) add(risk federation.BlockRisk, value string, limit int) {
	at := slices.IndexFunc(*r, func(l ask.LeftOutValues) bool { return l.Risk == risk })
	if at < 0 {
		at, *r = len(*r), append(*r, ask.LeftOutValues{Risk: risk})
	}
	l := &(*r)[at]
	if l.Count++; l.Count <= limit {
		l.Values = append(l.Values, value)
	}
}

func isSmall(value string) bool {
	network, ok := networkOf(string(federation.IP), value)
	return ok && !indicator.IsLargeNetwork(network)
}

// Unconfirmed returns the number of indicators that lack a confirmation.
func (r Report) Unconfirmed() (count int) {
	for _, l := range r {
		if l.Risk != federation.RiskAllowed && l.Risk != federation.RiskPrivateRange {
			count += l.Count
		}
	}
	return count
}

// Field returns the report as a field of a response, which is nil for an empty report.
func (r Report) Field() *[]ask.LeftOutValues {
	if len(r) == 0 {
		return nil
	}
	return new([]ask.LeftOutValues(r))
}

// Notes returns the lines for each risk, and one on how to confirm a value. The parameter private is the flag or
// setting that confirms the private addresses of a list. It is empty for other requests.
func Notes(leftOut *[]ask.LeftOutValues, private string) (lines []string) {
	if leftOut == nil {
		return nil
	}
	needsPerson := false
	for _, l := range *leftOut {
		line := "not in block lists: " + describe(l.Risk, l.Values...)
		switch {
		case l.Risk == federation.RiskPrivateRange:
			line = "left out: whole private and reserved ranges (" + private + " imports them)"
		case l.Risk == federation.RiskPrivate && private != "":
			line += " (" + private + " puts it there)"
		case l.Risk == federation.RiskOwn:
			line, needsPerson = "not in the block lists of this site: "+describe(l.Risk, l.Values...), true
		case l.Risk != federation.RiskAllowed:
			needsPerson = true
		}
		lines = append(lines, line+": "+named(l))
	}
	if needsPerson {
		lines = append(lines, HowToConfirm)
	}
	return lines
}

// HowToConfirm names the command that confirms a value.
const HowToConfirm = "to confirm a value for block lists, run: auroramesh indicators add VALUE --reason TEXT --yes"

func named(l ask.LeftOutValues) string {
	if len(l.Values) == 0 {
		return strconv.Itoa(l.Count)
	}
	values := make([]string, len(l.Values))
	for n, v := range l.Values {
		values[n] = textutil.Shorten(v, maxShown)
	}
	if more := l.Count - len(values); more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(values, ", "), more)
	}
	return strings.Join(values, ", ")
}

var descriptions = map[federation.BlockRisk]string{
	federation.RiskLargeNetwork: "very large network",
	federation.RiskResolver:     "public resolver",
	federation.RiskEssential:    "essential service",
	federation.RiskPublicSuffix: "public suffix",
	federation.RiskHarmlessFile: "hash of a harmless file",
	federation.RiskPrivate:      "private or reserved address",
	federation.RiskOwn:          "own network or domain",
	federation.RiskAllowed:      "value of an allow list",
}

// describe returns the risk of some values in words.
func describe(risk federation.BlockRisk, values ...string) string {
	text := cmp.Or(descriptions[risk], string(risk))
	if risk == federation.RiskLargeNetwork && slices.ContainsFunc(values, isSmall) {
		text += " or part of a very large range"
	}
	if isOfAddresses(risk) && slices.ContainsFunc(values, federation.IsNetwork) {
		text += " (the rest of a wider network is blocked)"
	}
	return text
}

// AwaitsConfirmation reports whether a confirmation would change the block lists for an indicator of the API.
func AwaitsConfirmation(i federation.Indicator) bool {
	return i.LeftOut != "" && i.LeftOut != federation.RiskAllowed && !i.Withdrawn && i.TLP.Shareable() &&
		i.AllowList == "" && i.Confirmed != federation.RiskLargeNetwork
}

// State returns why an indicator is left out or that it is confirmed, or an empty string.
func State(i federation.Indicator) string {
	switch {
	case i.Withdrawn || !i.TLP.Shareable() || i.AllowList != "":
	case isOfAddresses(i.LeftOut) && federation.IsNetwork(i.Value):
		return "blocked, except for any " + describe(i.LeftOut)
	case i.LeftOut != "":
		return "not in block lists: " + describe(i.LeftOut, i.Value)
	case i.Confirmed != "":
		return "confirmed for block lists"
	}
	return ""
}
