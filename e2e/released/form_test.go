package released_test

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
)

// contract describes the interface of a version: for each section, the names and the form of each.
type contract map[string]map[string]string

// The sections of a contract.
const (
	sectionCommands  = "commands"   // with arguments, flags and the variables that flags read
	sectionExitCodes = "exit codes" // by kind of error
	sectionFormats   = "formats"    // of sensors
	sectionMetrics   = "metrics"    // with type and labels
	sectionOutput    = "output"     // of commands with --json
	sectionPages     = "pages"      // that users bookmark
	sectionRequests  = "requests"   // parameters and fields that routes accept
	sectionResponses = "responses"  // status codes and fields that routes return
	sectionRoutes    = "routes"     // with operation ids
	sectionSeries    = "series"     // of metrics, with label values
	sectionSettings  = "settings"   // with defaults
	sectionSubjects  = "subjects"   // and streams of NATS
)

// addMu guards a contract while several calls of add run at once.
var addMu sync.Mutex

// add adds a name with its form.
func (c contract) add(section, name, form string) {
	addMu.Lock()
	defer addMu.Unlock()
	if c[section] == nil {
		c[section] = map[string]string{}
	}
	c[section][name] = form
}

// addAll adds names with their forms.
func (c contract) addAll(section string, names map[string]string) {
	for name, form := range names {
		c.add(section, name, form)
	}
}

// breaks compares c, the contract of the released version, with the current version. It returns a line for
// each break, which begins with the section and the name. What the current version offers in addition is no break,
// unless users must provide it.
func (c contract) breaks(current contract) []string {
	var found []string
	report := func(section, name, format string, args ...any) {
		found = append(found, section+" "+name+": "+fmt.Sprintf(format, args...))
	}
	for section, names := range c {
		for name, released := range names {
			now, ok := current[section][name]
			switch {
			case !ok && section == sectionSeries && hasSeries(current[sectionSeries], name):
			case !ok && c.has(owner(name)) && !current.has(owner(name)): // which is reported itself
			case !ok:
				report(section, name, "is missing")
			case section == sectionCommands || section == sectionRequests:
				for _, b := range inputBreaks(parseForm(released), parseForm(now)) {
					report(section, name, "%s", b)
				}
			case section == sectionResponses || section == sectionOutput || section == sectionMetrics:
				for _, b := range outputBreaks(parseForm(released), parseForm(now)) {
					report(section, name, "%s", b)
				}
			case released != now:
				report(section, name, "was %q, is %q", released, now)
			}
		}
	}
	for _, section := range []string{sectionCommands, sectionRequests} {
		for name, now := range current[section] {
			_, known := c[section][name]
			if _, required := parseForm(now).attributes["required"]; required && !known && c.has(owner(name)) {
				report(section, name, "is new and required")
			}
		}
	}
	slices.Sort(found)
	return found
}

// has reports whether any section has a name. The exit codes do not count, because they only mention commands.
func (c contract) has(name string) bool {
	for section, names := range c {
		if _, ok := names[name]; ok && section != sectionExitCodes {
			return true
		}
	}
	return false
}

// owner returns the name of the route, object or command that a field, parameter or flag belongs to.
func owner(name string) string { return name[:max(0, strings.LastIndexAny(name, " ."))] }

// hasSeries reports whether the current series include one with the name and all labels of a released one.
func hasSeries(current map[string]string, released string) bool {
	metric, labels, _ := strings.Cut(strings.TrimSuffix(released, "}"), "{")
	for name := range current {
		m, ls, _ := strings.Cut(strings.TrimSuffix(name, "}"), "{")
		if m == metric && len(missing(strings.Split(labels, ","), strings.Split(ls, ","))) == 0 {
			return true
		}
	}
	return false
}

// form describes a field, parameter, flag or metric. As text it is the types joined by "|" and then the attributes,
// such as "string, maxLength 300, required, values high|low".
type form struct {
	types      []string
	attributes map[string]string
}

func parseForm(text string) form {
	types, rest, _ := strings.Cut(text, ", ")
	f := form{types: strings.Split(types, "|"), attributes: map[string]string{}}
	for attribute := range strings.SplitSeq(rest, ", ") {
		if name, value, _ := strings.Cut(attribute, " "); name != "" {
			f.attributes[name] = value
		}
	}
	return f
}

func (f form) String() string {
	parts := []string{strings.Join(slices.Sorted(slices.Values(f.types)), "|")}
	for _, name := range slices.Sorted(maps.Keys(f.attributes)) {
		parts = append(parts, strings.TrimSpace(name+" "+f.attributes[name]))
	}
	return strings.Join(parts, ", ")
}

// inputBreaks returns the reasons why the current form rejects input that the released form accepts.
func inputBreaks(released, current form) (why []string) {
	if was, now := released.attributes["default"], current.attributes["default"]; was != "" && now != was {
		why = append(why, fmt.Sprintf("default was %q, is %q", was, now))
	}
	for _, t := range released.types {
		if !includes(current.types, t) {
			why = append(why, fmt.Sprintf("accepted type %s, accepts %s", t, strings.Join(current.types, "|")))
		}
	}
	for name, now := range current.attributes {
		was, known := released.attributes[name]
		switch {
		case name == "required":
			if !known {
				why = append(why, "is required, was optional")
			}
		case name == "values" && known:
			for _, v := range missing(strings.Split(was, "|"), strings.Split(now, "|")) {
				why = append(why, "no longer accepts the value "+v)
			}
		case name == "default", name == "repeated", now == was,
			known && strings.HasPrefix(name, "max") && number(now) > number(was),
			known && strings.HasPrefix(name, "min") && number(now) < number(was):
		default:
			why = append(why, fmt.Sprintf("%s was %q, is %q", name, was, now))
		}
	}
	if _, repeats := current.attributes["repeated"]; !repeats {
		if _, repeated := released.attributes["repeated"]; repeated {
			why = append(why, "accepts one value, accepted several")
		}
	}
	return why
}

// outputBreaks returns the reasons why a reader of the released form cannot read the current form.
func outputBreaks(released, current form) (why []string) {
	for _, t := range current.types {
		// Nothing is known of the type of a field that the released version was only seen to return as null.
		if !includes(released.types, t) && !slices.Equal(released.types, []string{"null"}) {
			why = append(why, fmt.Sprintf("was %s, is %s", strings.Join(released.types, "|"), t))
		}
	}
	for _, name := range []string{"values", "labels"} {
		if was, known := released.attributes[name]; known {
			for _, v := range missing(strings.Split(was, "|"), strings.Split(current.attributes[name], "|")) {
				why = append(why, fmt.Sprintf("no longer has %s in its %s", v, name))
			}
		}
	}
	_, wasOptional := released.attributes["optional"]
	if _, optional := current.attributes["optional"]; optional && !wasOptional {
		why = append(why, "may be missing, was always present")
	}
	return why
}

// includes reports whether a value of type t has one of the types.
func includes(types []string, t string) bool {
	return slices.Contains(types, t) || slices.Contains(types, "any") || t == "integer" && slices.Contains(types, "number")
}

// union returns the set of all values of two sets, each written as its values joined by "|".
func union(a, b string) string {
	all := missing(strings.Split(a+"|"+b, "|"), []string{""})
	return strings.Join(slices.Compact(slices.Sorted(slices.Values(all))), "|")
}

// missing returns the elements of the first list that the second one lacks.
func missing(all, some []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(s string) bool { return slices.Contains(some, s) })
}

// number parses the number in a limit such as maxLength.
func number(s string) float64 {
	n, err := strconv.ParseFloat(s, 64)
	if err != nil {
		panic(fmt.Sprintf("the limit %q is not a number", s)) // the collector writes numbers only
	}
	return n
}

func TestOnlyIncompatibleChangesBreakContract(t *testing.T) {
	t.Parallel()
	released := contract{
		sectionCommands: {"alerts": "command", "alerts --limit": "value", "alerts <1>": "value, repeated"},
		sectionOutput:   {"alerts --json total": "number", "alerts --json at": "null"},
		sectionRequests: {
			"GET /alerts query:limit": "integer, default 50",
			"POST /alerts body":       "object",
			"POST /alerts body.title": "string, maxLength 300, minLength 1, values high|low",
		},
		sectionResponses: {"GET /alerts 200 body.id": "string", "GET /alerts 200 body.loss": "number"},
		sectionRoutes:    {"POST /alerts": "raise-alert"},
		sectionSeries:    {`alerts_total{outcome="kept",site="SITE"}`: "counter"},
		sectionSettings:  {"HTTP_AUTH": "none"},
	}
	for _, c := range []struct {
		section, name, form string // replaces a form of the released contract, or deletes the name if the form is empty
		want                string
	}{
		{sectionCommands, "alerts --limit", "", "is missing"},
		{sectionCommands, "alerts", "", "is missing"},
		{sectionCommands, "alerts --limit", "value, required", "is required, was optional"},
		{sectionCommands, "alerts --limit", "switch", "accepted type value, accepts switch"},
		{sectionCommands, "alerts --new", "value", ""},
		{sectionCommands, "alerts --new", "value, required", "is new and required"},
		{sectionCommands, "new --flag", "value, required", ""},
		{sectionCommands, "alerts <1>", "value", "accepts one value, accepted several"},
		{sectionOutput, "alerts --json total", "string", "was number, is string"},
		{sectionOutput, "alerts --json at", "string", ""},
		{sectionRequests, "POST /alerts body.title", "string", ""},
		{sectionRequests, "POST /alerts body.title", "string, maxLength 300, minLength 1, values high|low|new", ""},
		{sectionRequests, "POST /alerts body.title", "string, values high", "no longer accepts the value low"},
		{sectionRequests, "POST /alerts body.title", "string, maxLength 200", `maxLength was "300", is "200"`},
		{sectionRequests, "POST /alerts body.title", "string, maxLength 400", ""},
		{sectionRequests, "POST /alerts body.title", "string, minLength 2", `minLength was "1", is "2"`},
		{sectionRequests, "POST /alerts body.title", "string, pattern ^a", `pattern was "", is "^a"`},
		{sectionRequests, "GET /alerts query:limit", "integer, default 20", `default was "50", is "20"`},
		{sectionRequests, "POST /alerts body.new", "string, required", "is new and required"},
		{sectionResponses, "GET /alerts 200 body.id", "string, optional", "may be missing, was always present"},
		{sectionResponses, "GET /alerts 200 body.id", "null|string", "was string, is null"},
		{sectionResponses, "GET /alerts 200 body.loss", "integer", ""},
		{sectionSeries, `alerts_total{outcome="kept",site="SITE"}`, "", `is missing`},
		{sectionSettings, "HTTP_AUTH", "required", `was "none", is "required"`},
	} {
		current := contract{}
		for section, names := range released {
			current[section] = maps.Clone(names)
		}
		current[c.section][c.name] = c.form
		if c.form == "" {
			delete(current[c.section], c.name)
		}
		got := strings.TrimPrefix(strings.Join(released.breaks(current), "\n"), c.section+" "+c.name+": ")
		if got != c.want {
			t.Errorf("%s %s with the form %q: got %q, want %q", c.section, c.name, c.form, got, c.want)
		}
	}
	current := contract{sectionSeries: {`alerts_total{outcome="kept",rule="new",site="SITE"}`: "counter"}}
	if got := (contract{sectionSeries: released[sectionSeries]}).breaks(current); len(got) > 0 {
		t.Errorf("a new label breaks the contract: %q", got)
	}
}
