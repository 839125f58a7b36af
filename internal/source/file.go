package source

import (
	"bytes"
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/indicator/feed"
	"github.com/auroramesh/auroramesh/internal/kit/badfield"
	"github.com/auroramesh/auroramesh/internal/kit/period"
	"github.com/auroramesh/auroramesh/internal/kit/yamldoc"
	"github.com/auroramesh/auroramesh/internal/kit/yamlfields"
	"github.com/auroramesh/auroramesh/internal/sharing/label"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// File is the content of the file that SOURCES_FILE names.
type File struct {
	Sources []Source `yaml:"sources"`
}

// Source is one entry of the file. docs/reference/sources.md lists the fields. The tag "for" lists the kinds that may
// have a field.
type Source struct {
	Name string `yaml:"name" for:"file syslog poll indicators"`

	// Exactly one of these is set, and decides the kind.
	File       string `yaml:"file" for:"file"`
	Syslog     string `yaml:"syslog" for:"syslog"`
	Poll       string `yaml:"poll" for:"poll"`
	Indicators string `yaml:"indicators" for:"indicators"`
	Key        string `yaml:"key" for:"http"`

	SilentAfter Period         `yaml:"silent_after" for:"file syslog poll indicators http"`
	Host        string         `yaml:"host" for:"file syslog poll indicators"`
	Format      string         `yaml:"format" for:"file syslog poll indicators"`
	Markings    []string       `yaml:"markings" for:"file syslog poll indicators"`
	Timezone    string         `yaml:"timezone" for:"file syslog poll"`
	Home        []string       `yaml:"home" for:"file syslog poll"`
	TLP         federation.TLP `yaml:"tlp" for:"file syslog poll indicators"`

	MinSeverity federation.Severity `yaml:"min_severity" for:"file syslog poll"`
	Exclude     []string            `yaml:"exclude" for:"file syslog poll"`

	Allow        []string `yaml:"allow" for:"syslog"`
	Only         []string `yaml:"only" for:"syslog"`
	CertFile     string   `yaml:"cert_file" for:"syslog"`
	KeyFile      string   `yaml:"key_file" for:"syslog"`
	ClientCAFile string   `yaml:"client_ca_file" for:"syslog"`

	Every        Period `yaml:"every" for:"poll indicators"`
	CAFile       string `yaml:"ca_file" for:"poll indicators"`
	HeadersFile  string `yaml:"headers_file" for:"poll indicators"`
	User         string `yaml:"user" for:"poll indicators"`
	PasswordFile string `yaml:"password_file" for:"poll indicators"`

	History          Period            `yaml:"history" for:"poll"`
	Overlap          Period            `yaml:"overlap" for:"poll"`
	ClientID         string            `yaml:"client_id" for:"poll"`
	ClientSecretFile string            `yaml:"client_secret_file" for:"poll"`
	URL              string            `yaml:"url" for:"poll"`
	Tenant           string            `yaml:"tenant" for:"poll"`
	Workspace        string            `yaml:"workspace" for:"poll"`
	With             map[string]string `yaml:"with" for:"poll"`

	Until         Period `yaml:"until" for:"indicators"`
	MaxAge        Period `yaml:"max_age" for:"indicators"`
	Column        string `yaml:"column" for:"indicators"`
	AllAttributes bool   `yaml:"all_attributes" for:"indicators"`
	KeepAllowed   bool   `yaml:"keep_allowed" for:"indicators"`
	Private       bool   `yaml:"private" for:"indicators"`
}

// Defaults of a source.
const (
	defaultPollEvery = Period(time.Minute)
	defaultListEvery = Period(time.Hour)
	defaultHistory   = Period(24 * time.Hour)
	defaultOverlap   = Period(15 * time.Minute)
)

// Period is a duration in the form 90s, 15m, 12h or 30d.
type Period time.Duration

// UnmarshalText implements [encoding.TextUnmarshaler].
func (p *Period) UnmarshalText(text []byte) error {
	d, ok := period.Parse(string(text), 365*24*time.Hour)
	if !ok || d < time.Second {
		return errors.New("a duration from 1s to 365d, such as 90s, 15m, 12h or 30d")
	}
	*p = Period(d)
	return nil
}

// Duration returns the period as a duration.
func (p Period) Duration() time.Duration { return time.Duration(p) }

// Read reads and checks a file, and sets the defaults. The error names each invalid field, its value and what is
// allowed. Relative paths are relative to the directory of the file. Read does not open the files that the sources
// name, so that a missing one affects only its source.
func Read(path string) (*File, error) {
	var wrong fault.Fields
	data, err := os.ReadFile(path)
	if err != nil {
		wrong.Add("SOURCES_FILE", path, "the path of a readable file: "+err.Error())
		return nil, wrong.Err("the sources cannot be read")
	}
	dir, err := filepath.Abs(filepath.Dir(path))
	if err != nil {
		return nil, err
	}
	f := &File{}
	if err := yamlfields.Read(bytes.NewReader(data), path, &wrong, f); err != nil {
		return nil, err
	}
	if err := yamldoc.CheckSingle(data, path); err != nil {
		return nil, err
	}
	if len(wrong) == 0 {
		f.check(&wrong, dir)
	}
	if err := yamldoc.Invalid(wrong, "the file with the sources is not valid"); err != nil {
		return nil, err
	}
	return f, nil
}

// Find returns the source with the given name.
func (f *File) Find(name string) (Source, error) {
	var names []string
	for _, s := range f.Sources {
		if s.Name == name {
			return s, nil
		}
		names = append(names, s.Name)
	}
	return Source{}, badfield.Error("the source is unknown",
		"source", name, cmp.Or(strings.Join(names, ", "), "a source that the file lists; it has none"))
}

// Kind returns the kind of the source, or an empty text if no field decides it.
func (s Source) Kind() federation.SourceKind {
	switch {
	case s.File != "":
		return federation.SourceFile
	case s.Syslog != "":
		return federation.SourceSyslog
	case s.Poll != "":
		return federation.SourcePoll
	case s.Indicators != "":
		return federation.SourceIndicators
	case s.Key != "":
		return federation.SourceHTTP
	}
	return ""
}

// Label gives an alert the label of the source, unless its own label is stricter.
func (s Source) Label(a *federation.NewAlert) {
	if s.TLP != "" {
		a.TLP = label.Strictest(cmp.Or(federation.ParseTLP(string(a.TLP)), s.TLP), s.TLP)
	}
}

// Location says where the records come from. It contains no secrets.
func (s Source) Location() string {
	if s.Indicators != "" {
		return feed.Source{Location: s.Indicators}.Name()
	}
	return s.File + s.Syslog + s.Poll
}

// SharedFiles returns the paths of the files that each machine of the site needs for the sources, by a description.
// Each machine may have its own certificate.
func (f *File) SharedFiles() map[string]string {
	all := map[string]string{}
	for _, s := range f.Sources {
		for field, path := range map[string]string{
			"ca_file": s.CAFile, "client_ca_file": s.ClientCAFile, "headers_file": s.HeadersFile,
			"password_file": s.PasswordFile, "client_secret_file": s.ClientSecretFile,
		} {
			if path != "" && s.Host == "" {
				all[field+" of the source "+s.Name] = path
			}
		}
	}
	return all
}
