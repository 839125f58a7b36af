package source

import (
	"cmp"
	"fmt"
	"net/url"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/auroramesh/auroramesh/internal/indicator/feed"
	"github.com/auroramesh/auroramesh/internal/sharing/label"
	"github.com/auroramesh/auroramesh/internal/source/poll"
	"github.com/auroramesh/auroramesh/internal/source/sensor"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// maxSources is the maximum number of sources in a file.
const maxSources = 200

func (f *File) check(wrong *fault.Fields, dir string) {
	if len(f.Sources) > maxSources {
		wrong.Add("sources", fmt.Sprint(len(f.Sources), " sources"), fmt.Sprint("at most ", maxSources))
		return
	}
	for i := range f.Sources {
		s := &f.Sources[i]
		var own fault.Fields
		s.check(&own, dir)
		for _, earlier := range f.Sources[:i] {
			switch {
			case s.Name != "" && s.Name == earlier.Name:
				own.Add("name", s.Name, "each name once")
			case s.File != "" && s.File == earlier.File && s.Host == earlier.Host:
				own.Add("file", s.File, "another file than the source "+earlier.Name)
			case s.Syslog != "" && s.Syslog == earlier.Syslog && s.Host == earlier.Host:
				own.Add("syslog", s.Syslog, "another address than the source "+earlier.Name)
			}
		}
		for _, field := range own {
			wrong.Add(fmt.Sprintf("sources[%d].%s", i, field.Name), field.Value, field.Allowed)
		}
	}
}

// check checks a source, sets its defaults and makes its paths absolute.
func (s *Source) check(wrong *fault.Fields, dir string) {
	kind := s.Kind()
	if kind == "" {
		wrong.Add("file", "", "one of file, syslog, poll, indicators and key is required")
		return
	}
	for field, value := range reflect.ValueOf(*s).Fields() {
		if !value.IsZero() && !slices.Contains(strings.Fields(field.Tag.Get("for")), string(kind)) {
			wrong.Add(field.Tag.Get("yaml"), "", "is not allowed for a source of the kind "+string(kind))
		}
	}
	if kind == federation.SourceHTTP {
		if s.Name = federation.SourceKeyPrefix + s.Key; utf8.RuneCountInString(s.Name) > ask.MaxSourceName {
			wrong.Add("key", "", "is too long for the name of an API key")
		}
		return
	}
	if !federation.SiteID(s.Name).Valid() {
		wrong.Add("name", s.Name, "a name of "+federation.SiteIDForm)
	}
	paths := []*string{
		&s.File, &s.CertFile, &s.KeyFile, &s.ClientCAFile, &s.CAFile, &s.HeadersFile, &s.PasswordFile, &s.ClientSecretFile,
	}
	if text := string(s.TLP); text != "" {
		if s.TLP = federation.ParseTLP(text); !s.TLP.Valid() {
			wrong.Add("tlp", text, federation.TLPForm)
		}
	}
	if (s.User == "") != (s.PasswordFile == "") {
		wrong.Add("password_file", "", "is required together with user")
	}
	switch kind {
	case federation.SourceSyslog:
		s.syslogConfig(wrong)
	case federation.SourcePoll:
		if s.checkPoll(wrong); !slices.Contains(poll.Products(), s.Poll) {
			paths = append(paths, &s.Poll)
		}
	case federation.SourceIndicators:
		if s.checkList(wrong); !strings.Contains(s.Indicators, "://") {
			paths = append(paths, &s.Indicators)
		}
	default:
	}
	s.options(wrong)
	s.checkFilter(wrong)
	for _, path := range paths {
		if *path != "" && !filepath.IsAbs(*path) {
			*path = filepath.Join(dir, *path)
		}
	}
}

func (s *Source) checkPoll(wrong *fault.Fields) {
	s.Every, s.History = cmp.Or(s.Every, defaultPollEvery), cmp.Or(s.History, defaultHistory)
	if s.Overlap = cmp.Or(s.Overlap, defaultOverlap); s.Overlap > Period(7*24*time.Hour) {
		wrong.Add("overlap", s.Overlap.Duration().String(), "at most 7d") // the site forgets a record after 30 days
	}
	if s.URL != "" && (!isURL(s.URL) || strings.Contains(s.URL, "@")) { // the error omits the value for this reason
		wrong.Add("url", "", "must begin with https:// or http://, and have no password: use user and password_file")
	}
	if s.Workspace != "" && !strings.HasPrefix(strings.ToLower(s.Workspace), "/subscriptions/") {
		wrong.Add("workspace", s.Workspace, "the resource ID of the workspace, which begins with /subscriptions/")
	}
	switch ext := filepath.Ext(s.Poll); {
	case slices.Contains(poll.Products(), s.Poll):
		if api, err := poll.Load(s.Poll); err != nil {
			wrong.Add("poll", s.Poll, err.Error())
		} else {
			s.values(wrong, api)
		}
	case ext != ".yaml" && ext != ".yml":
		wrong.Add("poll", s.Poll, strings.Join(poll.Products(), ", ")+", or the path of a YAML file that describes an API")
	}
}

func (s *Source) checkList(wrong *fault.Fields) {
	s.Every = cmp.Or(s.Every, defaultListEvery)
	if strings.Contains(s.Indicators, "://") && !isURL(s.Indicators) {
		wrong.Add("indicators", "", "must be a path, or begin with https:// or http://") // the value can contain a key
	}
	if s.Format != "" && !slices.Contains(feed.Formats(), s.Format) {
		wrong.Add("format", s.Format, strings.Join(feed.Formats(), ", "))
	}
	if s.Until != 0 && s.Until < 4*s.Every {
		wrong.Add("until", s.Until.Duration().String(), "at least four times every, or the values end between imports")
	}
}

func isURL(text string) bool {
	u, err := url.Parse(text)
	return err == nil && (u.Scheme == "https" || u.Scheme == "http") && u.Hostname() != ""
}

// options returns the options of the source itself for reading records.
func (s Source) options(wrong *fault.Fields) sensor.Options {
	o := sensor.Options{Format: sensor.Format(s.Format), Markings: label.ParseMarkings(wrong, s.Markings)}
	for _, text := range s.Home {
		if !o.AddHome(text) {
			wrong.Add("home", text, "a network such as 203.0.113.0/24, or a domain")
		}
	}
	if s.Timezone != "" {
		var err error
		if o.Zone, err = time.LoadLocation(s.Timezone); err != nil {
			wrong.Add("timezone", s.Timezone, "a time zone such as Europe/Berlin")
		}
	}
	return o
}

// Options returns the options for reading the records of the source. The parameters are the site's own mappings, and
// its networks and domains, separated by commas.
func (s Source) Options(mappings []*sensor.Mapping, home string) (sensor.Options, error) {
	var wrong fault.Fields
	s.Home = slices.Concat(s.Home, strings.FieldsFunc(home, func(r rune) bool { return r == ',' }))
	o := s.options(&wrong)
	if o.Mappings = mappings; o.CheckFormat() != nil {
		wrong.Add("format", s.Format, sensor.FormatNames(mappings...))
	}
	return o, wrong.Err("the source is not valid")
}
