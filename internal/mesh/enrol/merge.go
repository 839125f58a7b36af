package enrol

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/internal/kit/redact"
	"github.com/auroramesh/auroramesh/internal/kit/textfile"
	"github.com/auroramesh/auroramesh/internal/settings"
)

// A value in site.conf is a string, a list, a block or a word. A list contains strings, comments and other lists.
const (
	confString = `"[^"]*"|'[^']*'`
	confList   = `\[(?:` + confString + `|#.*|[^"'#\[\]])*\]`
	confLists  = `\[(?:` + confString + `|#.*|[^"'#\[\]]|` + confList + `)*\]`
	confBlock  = `\{\n(?:.*\n)*?\}`
	confWord   = `[^\s"'\[{#]+`
)

var (
	// confVariable matches a variable in site.conf, or the gateway block of a relay. Its two groups are the name and
	// the value.
	confVariable = regexp.MustCompile(`(?m)^[ \t]*(AURORA_\w+|gateway)[ \t:=]+(` +
		confString + `|` + confLists + `|` + confBlock + `|` + confWord + `)`)
	// envVariable matches a variable in site.env, in the form NAME=VALUE or NAME_FILE=PATH. In both cases the first
	// group is NAME.
	envVariable = regexp.MustCompile(`(?m)^(\w+?)(?:` + settings.FileSuffix + `)?=(.*)$`)
)

// variable is a variable in the text of a configuration file.
type variable struct {
	name, value      string
	start, from, end int // the positions of the name, of the value and of the end of the value
}

// variables returns all variables that the regular expression finds in the text.
func variables(text string, form *regexp.Regexp) []variable {
	var all []variable
	for _, m := range form.FindAllStringSubmatchIndex(text, -1) {
		all = append(all, variable{name: text[m[2]:m[3]], value: text[m[4]:m[5]], start: m[2], from: m[4], end: m[5]})
	}
	return all
}

// ReadSettings returns the text of a file that people may edit, such as site.env.
func ReadSettings(path string) ([]byte, error) {
	text, err := textfile.Read(path)
	return WithNewlines(text), err
}

// WithNewlines returns a text whose lines end with LF instead of CRLF or CR.
func WithNewlines(text []byte) []byte {
	return []byte(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(text)))
}

// values returns the values of the variables in a file, without quotes. The key is the name of the variable. If the
// file does not exist, the map is empty.
func values(path string, form *regexp.Regexp) (map[string]string, error) {
	text, err := ReadSettings(path)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("reading the settings of a server: %w", err)
	}
	all := map[string]string{}
	for _, v := range variables(string(text), form) {
		all[v.name] = strings.Trim(v.value, `"' `)
	}
	return all, nil
}

// find returns the last variable with the given name. If a file sets a variable twice, the programs use the last value.
func find(all []variable, name string) (found variable, ok bool) {
	for _, v := range slices.Backward(all) {
		if v.name == name {
			return v, true
		}
	}
	return variable{}, false
}

// merge updates the text of a file that people may edit. The parameters before and after are the generated content for
// the previous and the new layout of the site. If a variable differs between them, merge changes it in the text, adds
// it, or comments it out. Everything else stays. The result changes lists the old lines with "-" and the new lines with
// "+", without secrets.
func merge(text, before, after string, form *regexp.Regexp) (merged string, changes []string) {
	list := func(sign, name, value string) {
		changes = append(changes, sign+strings.ReplaceAll(name+redact.Secrets(value), "\n", "\n"+sign))
	}
	old, wanted := variables(before, form), variables(after, form)
	for _, v := range wanted {
		was, _ := find(old, v.name)
		current, exists := find(variables(text, form), v.name)
		name, value := after[v.start:v.from], v.value
		switch {
		case value == was.value || exists && value == current.value:
			continue
		case exists:
			if was.value != "" { // the operator may have added to it, for example a file to a list
				if extended := strings.Replace(current.value, was.value, value, 1); extended != current.value {
					value = extended
				}
			}
			list("- ", text[current.start:current.from], current.value)
			text = text[:current.start] + name + value + text[current.end:]
		default:
			if text != "" && !strings.HasSuffix(text, "\n") {
				text += "\n"
			}
			comment, _, _ := strings.Cut(after[v.end:], "\n")
			text += name + value + comment + "\n"
		}
		list("+ ", name, value)
	}
	for _, v := range slices.Backward(variables(text, form)) {
		_, known := find(old, v.name)
		if _, used := find(wanted, v.name); known && !used {
			list("- ", text[v.start:v.from], v.value)
			list("+ ", "# "+text[v.start:v.from], v.value)
			text = text[:v.start] + "# " + text[v.start:]
		}
	}
	return text, changes
}
