package policyfile

import (
	"bufio"
	"bytes"
	"cmp"
	"fmt"
	"iter"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/auroramesh/auroramesh/internal/kit/textfile"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// AllowLists contains the values of the allow lists of a policy. The zero value contains none.
type AllowLists struct {
	values   map[string]string // the name of the list by value in lower case
	networks map[netip.Prefix]string
	lengths  []int             // of the networks, without duplicates
	domains  map[string]string // whose subdomains are allowed too
	patterns []pattern
}

// maxLineErrors is the number of invalid lines that an error names.
const maxLineErrors = 10

// Add adds the values of a list with the given name: one per line, in the forms that an indicator can have, or a
// network such as 10.0.0.0/8. "#" begins a comment. The list can also be a warning list of MISP.
func (a *AllowLists) Add(name string, data []byte) error {
	if a.values == nil {
		a.values, a.networks, a.domains = map[string]string{}, map[netip.Prefix]string{}, map[string]string{}
	}
	data = textfile.Convert(data)
	if w, ok := readWarningList(data); ok {
		a.addWarningList(name, w)
		return nil
	}
	var wrong fault.Fields
	lines := bufio.NewScanner(bytes.NewReader(data))
	lines.Buffer(nil, 1<<20)
	for n := 1; lines.Scan(); n++ {
		text := lines.Text()
		if at := strings.IndexByte(text, '#'); at == 0 || at > 0 && (text[at-1] == ' ' || text[at-1] == '\t') {
			// an URL can contain #
			text = text[:at]
		}
		text = strings.TrimSpace(text)
		if text == "" {
			continue
		}
		switch {
		case a.add(name, text):
		case !utf8.ValidString(text) || len(text) > federation.MaxIOCValue:
			wrong.Add(name+" line "+strconv.Itoa(n), text,
				"a value in UTF-8 of at most "+strconv.Itoa(federation.MaxIOCValue)+" bytes")
		case isWrongNetwork(text):
			wrong.Add(name+" line "+strconv.Itoa(n), text, "a network such as 10.0.0.0/8")
		}
		if len(wrong) == maxLineErrors {
			break
		}
	}
	if err := lines.Err(); err != nil {
		wrong.Add(name, "", "is no text file: "+err.Error())
	}
	return wrong.Err("the allow list is not valid")
}

// add adds a value, and reports whether it is a network.
func (a *AllowLists) add(list, text string) (isNetwork bool) {
	if prefix, err := netip.ParsePrefix(text); err == nil {
		if a.networks[prefix.Masked()] = list; !slices.Contains(a.lengths, prefix.Bits()) {
			a.lengths = append(a.lengths, prefix.Bits())
		}
		return true
	}
	// Not ReadValue: a list must exempt the same values at sites of every version.
	if ioc, ok := federation.ReadIOC("", text); ok {
		text = ioc.Value
	}
	a.values[strings.ToLower(text)] = list
	return false
}

// isWrongNetwork reports whether a text has the form of a network, but no valid number of bits.
func isWrongNetwork(text string) bool {
	address, bits, _ := strings.Cut(text, "/")
	_, notAddress := netip.ParseAddr(address)
	_, notNumber := strconv.Atoi(bits)
	return notAddress == nil && notNumber == nil
}

// All returns the values of all lists in lower case, and their networks in CIDR notation, in no particular order.
func (a *AllowLists) All() iter.Seq[string] {
	return func(yield func(string) bool) {
		for value := range a.values {
			if !yield(value) {
				return
			}
		}
		for n := range a.networks {
			if !yield(n.String()) {
				return
			}
		}
	}
}

// Find returns the name of the list that contains a value. A network contains its addresses.
func (a *AllowLists) Find(value string) (list string, ok bool) {
	if a == nil {
		return "", false
	}
	if list, ok = a.values[strings.ToLower(value)]; ok {
		return list, ok
	}
	if address, err := netip.ParseAddr(value); err == nil {
		for _, bits := range a.lengths {
			if list, ok = a.networks[netip.PrefixFrom(address.Unmap(), bits).Masked()]; ok {
				return list, true
			}
		}
	}
	return a.findByWarningList(value)
}

// markupLine matches a line of JSON, HTML, a table or a filter.
var markupLine = regexp.MustCompile(`^[{}\]"<|]|^\[($|["{])|^[^\s/\\]+[,;\t]|^(0\.0\.0\.0|127\.0\.0\.1) `)

// inexactLine matches a wildcard, a bullet, a range of addresses, and the answer of a server to a failed download.
var inexactLine = regexp.MustCompile(`^(\*\.|[-*•]\s|[45]\d\d:? [A-Z][a-z])|^([\d.]{7,}|[\da-fA-F]*:[\da-fA-F:]+) *- *[\da-fA-F.:]+$`)

// CheckNewAllowList returns an error for a list that [AllowLists.Add] accepts, but that would protect less than its
// author expects. inForce is the same list in the policy in force, or nil. Its lines only cause warnings, so that they
// do not block a change of other rules.
func CheckNewAllowList(name string, data, inForce []byte) (warnings []string, err error) {
	known := map[fault.Field]bool{}
	for f := range uselessLines(name, inForce) {
		known[f] = true
	}
	var wrong fault.Fields
	for f := range uselessLines(name, data) {
		if !known[f] && len(wrong) < maxLineErrors {
			wrong.Add(f.Name, f.Value, f.Allowed)
		} else if known[f] && len(warnings) < maxLineErrors {
			warnings = append(warnings, fmt.Sprintf("%s: %.100q allows nothing: use %s", name, f.Value, f.Allowed))
		}
	}
	return warnings, wrong.Err("the allow list is not valid")
}

// uselessLines returns the lines of a list that do not mean what they seem to mean.
func uselessLines(name string, data []byte) iter.Seq[fault.Field] {
	return func(yield func(fault.Field) bool) {
		text, err := textfile.Decode(data)
		if err != nil {
			yield(fault.Field{Name: name, Allowed: "another encoding: " + err.Error()})
			return
		}
		if w, ok := readWarningList(text); ok {
			for _, entry := range w.List {
				_, err := w.compile(entry)
				if err != nil && !yield(fault.Field{Name: name, Value: entry, Allowed: "a regular expression of RE2"}) {
					return
				}
			}
			return
		}
		const oneValue = "one value, or a network such as 10.0.0.0/8; for subdomains, use a warning list of MISP"
		balance, example := 0, ""
		for line := range strings.Lines(string(text)) {
			line, _, _ = strings.Cut(line, "#")
			switch line = strings.TrimSpace(line); {
			case markupLine.MatchString(line):
				balance, example = balance+1, cmp.Or(example, line)
			case inexactLine.MatchString(line):
				if !yield(fault.Field{Name: name, Value: line, Allowed: oneValue}) {
					return
				}
			case strings.Contains(line, "\r"):
				yield(fault.Field{Name: name, Allowed: "lines that end with LF or CRLF, and not with CR alone"})
				return
			case line != "":
				balance--
			}
		}
		if balance > 0 {
			const perLine = "one value per line, or the file list.json of a warning list of MISP"
			yield(fault.Field{Name: name, Value: example, Allowed: perLine})
		}
	}
}
