package settings

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/internal/kit/redact"
	"github.com/auroramesh/auroramesh/internal/kit/textfile"
	"github.com/auroramesh/auroramesh/internal/kit/textutil"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// FileSuffix is appended to the name of a variable to read its value from a file, so that a secret does not have to be
// in the environment. DATABASE_URL_FILE, for example, is the path of a file with the value of DATABASE_URL.
const FileSuffix = "_FILE"

// maxFile is the maximum size of a file with the value of a setting, in bytes.
const maxFile = 64 << 10

// Sources of a setting.
const (
	FromDefault     = "default"
	FromEnvironment = "environment"
	fromFile        = "file "
)

// Effective is the effective value of a setting.
type Effective struct {
	Name  string `json:"name"`
	Value string `json:"value"` // with secrets redacted
	From  string `json:"from"`  // default, environment, or "file PATH"
	// AfterRestart is the value in the files of a running site, if it differs.
	AfterRestart *string `json:"after_restart,omitempty"`
}

// Explain returns all settings as [Load] reads them, with the source of each.
func Explain(environ map[string]string) ([]Effective, error) {
	s, err := Load(environ)
	if err != nil {
		return nil, err
	}
	all := s.Effective()
	for i, e := range all {
		switch path := environ[e.Name+FileSuffix]; {
		case path != "":
			all[i].From = fromFile + path
		case environ[e.Name] != "":
			all[i].From = FromEnvironment
		default:
			all[i].From = FromDefault
		}
	}
	return all, nil
}

// Effective returns all settings with secrets redacted. The field From is empty.
func (s Settings) Effective() []Effective {
	var all []Effective
	for _, v := range Variables() {
		value := redact.Secrets(s.value(v))
		if v.secret && value != "" {
			value = redacted
		}
		all = append(all, Effective{Name: v.Name, Value: value})
	}
	return all
}

func (s Settings) value(v Variable) string {
	return fmt.Sprint(reflect.ValueOf(s).FieldByName(v.field).Interface())
}

// Shared returns the values that all machines of a site must share, by name. A secret has its hash.
func (s Settings) Shared() map[string]string {
	all := map[string]string{}
	for _, v := range Variables() {
		switch {
		case v.local:
		case v.secret:
			all[v.Name] = fmt.Sprintf("%x", sha256.Sum256([]byte(s.value(v))))
		default:
			all[v.Name] = s.value(v)
		}
	}
	return all
}

// Differences returns the names of the settings that have another value in o.
func (s Settings) Differences(o Settings) (names []string) {
	for _, v := range Variables() {
		if s.value(v) != o.value(v) {
			names = append(names, v.Name)
		}
	}
	return names
}

// LoadForData is [Load] for a command that must be able to save the data of a site despite a mistake in its settings.
// It fails only if it cannot tell where the data is. Any other wrong setting gets its default, and is in ignored.
func LoadForData(environ map[string]string) (s Settings, ignored, err error) {
	if environ, ignored, err = WithoutWrong(environ); err == nil {
		s, _ = Load(environ) // a default may not fit another setting, which is as harmless
	}
	return s, ignored, err
}

// WithoutWrong returns the variables that [LoadForData] uses, and its errors.
func WithoutWrong(environ map[string]string) (valid map[string]string, ignored, err error) {
	if _, ignored = Load(environ); ignored == nil {
		return environ, nil, nil
	}
	valid = maps.Clone(environ)
	for _, f := range fault.Of(ignored).Fields {
		switch strings.TrimSuffix(f.Name, FileSuffix) {
		case "DATABASE_URL", "FEDERATION_SITE_ID", "FEDERATION_IDENTITY_DIR":
			return nil, nil, ignored
		}
		delete(valid, f.Name)
	}
	return valid, ignored, nil
}

// withFiles returns environ with the values of those settings that are in files; see [FileSuffix].
func withFiles(environ map[string]string, wrong *fault.Fields) map[string]string {
	read := map[string]string{}
	for _, v := range Variables() {
		name := v.Name + FileSuffix
		path := environ[name]
		switch {
		case path == "":
			continue
		case environ[v.Name] != "":
			wrong.Add(name, path, "no value if "+v.Name+" is set: only one of the two can apply")
			continue
		}
		data, err := textfile.Read(path)
		if errors.Is(err, textfile.ErrNoMark) {
			wrong.Add(name, path, "another encoding: "+textfile.ErrNoMark.Error())
			continue
		}
		if err != nil || len(data) > maxFile {
			wrong.Add(name, path, fmt.Sprintf("the path of a file of at most %d bytes that this process can read", maxFile))
			continue
		}
		read[v.Name] = strings.TrimRight(string(data), "\r\n")
	}
	if len(read) == 0 {
		return environ
	}
	for name, value := range environ {
		if _, ok := read[name]; !ok {
			read[name] = value
		}
	}
	return read
}

// Unknown returns the variables that look like settings but are none, sorted by name. They start with FEDERATION_ or
// RETENTION_, or their name differs from a setting in at most two characters. Letter case is ignored for this.
func Unknown(environ map[string]string) []UnknownVariable {
	known := map[string]bool{}
	for _, v := range Variables() {
		known[v.Name], known[v.Name+FileSuffix] = true, true
	}
	var unknown []UnknownVariable
	for name := range environ {
		if known[name] {
			continue
		}
		upper := strings.ToUpper(name)
		u, least := UnknownVariable{Name: name}, 3
		for setting := range known {
			if d := textutil.Distance(upper, setting); d < least || d == least && u.Meant != "" && setting < u.Meant {
				u.Meant, least = setting, d
			}
		}
		if u.Meant != "" || strings.HasPrefix(upper, "FEDERATION_") || strings.HasPrefix(upper, "RETENTION_") {
			unknown = append(unknown, u)
		}
	}
	slices.SortFunc(unknown, func(a, b UnknownVariable) int { return strings.Compare(a.Name, b.Name) })
	return unknown
}

// UnknownVariable is a variable that is ignored because it is not a setting.
type UnknownVariable struct {
	Name  string
	Meant string // the setting with the most similar name, or empty
}

// String returns a warning about the variable.
func (u UnknownVariable) String() string {
	text := u.Name + " is not a setting and is ignored"
	if u.Meant != "" {
		text += "; did you mean " + u.Meant + "?"
	}
	return text
}
