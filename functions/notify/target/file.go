// Package target reads the file with the targets of notifications, and sends messages to them.
//
// To add a kind of target, add its [Kind] and check its settings in this file. For a webhook, return its body in
// webhook.go. For another transport, extend [Target.Send].
package target

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/kit/badfield"
	"github.com/auroramesh/auroramesh/internal/kit/cafile"
	"github.com/auroramesh/auroramesh/internal/kit/period"
	"github.com/auroramesh/auroramesh/internal/kit/textfile"
	"github.com/auroramesh/auroramesh/internal/kit/yamldoc"
	"github.com/auroramesh/auroramesh/internal/kit/yamlfields"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// File is the content of the file that NOTIFY_FILE names.
type File struct {
	// Console is the address of the console, for links in messages. Without it, messages have no links.
	Console string `yaml:"console"`
	// Targets are the targets by name.
	Targets map[string]*Target `yaml:"targets"`
	// Ignored is set if the file has a second YAML document. The first one applies nevertheless.
	Ignored error `yaml:"-"`
}

// Kind is the kind of a target.
type Kind string

// The kinds of targets.
const (
	JSON  Kind = "json"
	Slack Kind = "slack"
	Teams Kind = "teams"
	Mail  Kind = "mail"
	// Alertmanager gets the present state again and again, and not a message per event.
	Alertmanager Kind = "alertmanager"
)

// Target describes where messages are sent, and which.
type Target struct {
	Name string `yaml:"-"`
	Kind Kind   `yaml:"kind"`

	// URL receives the messages of all kinds except mail. URLFile is a file that contains the URL, because the URLs of
	// Slack and Teams are secrets.
	URL     string `yaml:"url"`
	URLFile string `yaml:"url_file"`
	// URLs replaces URL for a cluster of Alertmanagers. RepeatEvery is the time after which they get the state again.
	URLs        []string `yaml:"urls"`
	RepeatEvery Age      `yaml:"repeat_every"`
	// Console is the address of the console of the people on call, to which the pages for shared alerts link.
	Console string `yaml:"console"`
	// SecretFile contains the key for the signature of webhooks.
	SecretFile string `yaml:"secret_file"`
	// AuthorizationFile contains the value of the header Authorization, such as "Bearer TOKEN".
	AuthorizationFile string `yaml:"authorization_file"`
	// CAFile contains the authorities of the certificate of the receiver. The default is those of the system.
	CAFile string `yaml:"ca_file"`

	// Server is the SMTP server as HOST:PORT.
	Server       string   `yaml:"server"`
	From         string   `yaml:"from"`
	To           []string `yaml:"to"`
	Username     string   `yaml:"username"`
	PasswordFile string   `yaml:"password_file"`
	// TokenURL and ClientID select OAuth 2.0 with client credentials. PasswordFile then contains the client secret.
	// The default of Scope is that of Exchange Online.
	TokenURL string `yaml:"token_url"`
	ClientID string `yaml:"client_id"`
	Scope    string `yaml:"scope"`
	// TLS is starttls, implicit or none. The default is implicit for the port 465, and starttls otherwise.
	TLS string `yaml:"tls"`
	// Helo is the name of this machine in the greeting. The default is its host name, or its address if the name has no
	// domain.
	Helo string `yaml:"helo"`

	// GroupFor is the time for which a notification waits for others, so that they arrive in one message.
	GroupFor Age `yaml:"group_for"`
	// Restricted allows the content of alerts whose label forbids sharing. Without it, such an alert has no title.
	Restricted Flag `yaml:"restricted"`

	Alerts        *AlertRule     `yaml:"alerts"`
	Unowned       *UnownedRule   `yaml:"unowned"`
	SilentSources map[string]Age `yaml:"silent_sources"`
	Links         []string       `yaml:"links"`
	// Sightings notifies when alerts match an indicator.
	Sightings Flag `yaml:"sightings"`
	// Offers notifies when this site makes or gets the offer of a case, and when the offer is answered or withdrawn.
	// It also notifies when this site is invited to a case.
	Offers Flag `yaml:"offers"`
	// Assignments notifies when a task of a case is assigned to a person.
	Assignments Flag `yaml:"assignments"`
	// Problems notifies when a problem of this site begins and ends.
	Problems Flag `yaml:"problems"`
}

// AlertRule selects new alerts. An empty field matches all alerts.
type AlertRule struct {
	MinSeverity federation.Severity `yaml:"min_severity"`
	Sources     []string            `yaml:"sources"`
	// Origins contains "local", "peers" and IDs of sites.
	Origins []string `yaml:"origins"`
	// Query is a further condition. [AlertRule.Matches] does not check it, because the database does.
	Query string `yaml:"query"`
}

// UnownedRule selects alerts that have had no owner for some time.
type UnownedRule struct {
	MinSeverity federation.Severity `yaml:"min_severity"`
	After       Age                 `yaml:"after"`
}

// Defaults of the settings of a target.
const (
	defaultGroupFor = Age(5 * time.Second)
	defaultUnowned  = Age(15 * time.Minute)
)

// Age is a duration in the form 90s, 15m, 12h or 30d.
type Age time.Duration

// Flag is true or false.
type Flag bool

const (
	ageForm = "a duration such as 90s, 15m, 12h or 30d"
	maxAge  = 365 * 24 * time.Hour
)

// UnmarshalText implements [encoding.TextUnmarshaler].
func (a *Age) UnmarshalText(text []byte) error {
	age, ok := period.Parse(string(text), maxAge)
	if !ok {
		return errors.New(ageForm)
	}
	*a = Age(age)
	return nil
}

// Read reads and checks a file. The error names each invalid field, its value and what is allowed. Relative names of
// files are relative to the directory of the file.
func Read(path string) (*File, error) {
	data, err := os.Open(path)
	if err != nil {
		return nil, badfield.Error("the targets of notifications cannot be read",
			"NOTIFY_FILE", path, "the path of a readable file: "+err.Error())
	}
	defer data.Close()
	const invalid = "the file with the targets of notifications is not valid"
	var wrong fault.Fields
	f := &File{}
	var text bytes.Buffer
	if err := yamlfields.Read(io.TeeReader(data, &text), path, &wrong, f); err != nil {
		return nil, err
	}
	f.Ignored = yamldoc.CheckSingle(text.Bytes(), path)
	if len(wrong) == 0 {
		f.check(&wrong, filepath.Dir(path))
	}
	if err := yamldoc.Invalid(wrong, invalid); err != nil {
		return nil, err
	}
	return f, nil
}

// Sorted returns the targets by name.
func (f *File) Sorted() []*Target {
	var all []*Target
	for _, name := range slices.Sorted(maps.Keys(f.Targets)) {
		all = append(all, f.Targets[name])
	}
	return all
}

// UnknownOrigins returns a warning for each site in the origins of a target that is not among the peers. The file stays
// valid, because the site can join later.
func (f *File) UnknownOrigins(peers []federation.SiteID) (warnings []string) {
	for _, t := range f.Sorted() {
		if t.Alerts == nil {
			continue
		}
		for _, o := range t.Alerts.Origins {
			if o != federation.OriginLocal && o != federation.OriginPeers && !slices.Contains(peers, federation.SiteID(o)) {
				warnings = append(warnings,
					fmt.Sprintf("unknown site %q in targets.%s.alerts.origins: use local, peers or the ID of a peer", o, t.Name))
			}
		}
	}
	return warnings
}

func (f *File) check(wrong *fault.Fields, dir string) {
	if f.Console != "" && !isURL(f.Console) {
		wrong.Add("console", f.Console, "the address of the console, such as https://soc-a.example")
	}
	f.Console = strings.TrimSuffix(f.Console, "/")
	if len(f.Targets) == 0 {
		wrong.Add("targets", "", "is required: at least one name with its settings")
	}
	for _, name := range slices.Sorted(maps.Keys(f.Targets)) {
		t := f.Targets[name]
		t.Name = name
		add := func(field, value, allowed string) { wrong.Add("targets."+name+"."+field, value, allowed) }
		if !federation.SiteID(name).Valid() {
			wrong.Add("targets", name, "a name of "+federation.SiteIDForm)
		}
		t.checkAddress(add, dir)
		t.checkRules(add)
	}
}

// checkAddress checks where the target is.
func (t *Target) checkAddress(add func(field, value, allowed string), dir string) {
	const fileForm = "the path of a readable file that is not empty"
	paths := t.paths()
	for _, field := range slices.Sorted(maps.Keys(paths)) {
		path := paths[field]
		if *path == "" {
			continue
		}
		if !filepath.IsAbs(*path) {
			*path = filepath.Join(dir, *path)
		}
		switch secret, err := textfile.ReadSecret(*path); {
		case errors.Is(err, textfile.ErrNoMark):
			add(field, *path, "another encoding: "+textfile.ErrNoMark.Error())
		case err != nil:
			add(field, *path, fileForm)
		case path == &t.AuthorizationFile && oneLine(secret) != secret:
			add(field, *path, "a file with one line, such as Bearer TOKEN")
		case path == &t.CAFile:
			if _, err := cafile.Read(*path); err != nil {
				add(field, *path, "a file with a certificate in PEM")
			}
		}
	}
	foreign := map[string]string{
		"server": t.Server, "from": t.From, "to": strings.Join(t.To, ", "), "username": t.Username,
		"password_file": t.PasswordFile, "tls": t.TLS, "helo": t.Helo,
		"token_url": t.TokenURL, "client_id": t.ClientID, "scope": t.Scope,
	}
	switch t.Kind {
	case JSON, Slack, Teams:
		t.checkURL(add)
		if t.Kind != JSON {
			foreign["secret_file"] = t.SecretFile
		} else if t.SecretFile == "" {
			add("secret_file", "", "is required: the path of a file with the key for the signature")
		} else if _, err := signingKey(t.SecretFile); err != nil {
			add("secret_file", t.SecretFile, err.Error())
		}
	case Alertmanager:
		t.checkAlertmanager(add)
		foreign["secret_file"] = t.SecretFile
	case Mail:
		t.checkMail(add)
		foreign = map[string]string{
			"url": t.URL, "url_file": t.URLFile, "secret_file": t.SecretFile, "authorization_file": t.AuthorizationFile,
		}
	default:
		add("kind", string(t.Kind), "json, slack, teams, mail or alertmanager")
		return
	}
	if t.Kind != Alertmanager {
		foreign["console"] = t.Console
		if foreign["urls"] = strings.Join(t.URLs, ", "); t.RepeatEvery != 0 {
			foreign["repeat_every"] = time.Duration(t.RepeatEvery).String()
		}
	}
	for _, field := range slices.Sorted(maps.Keys(foreign)) {
		if foreign[field] != "" {
			add(field, foreign[field], "no value: a target of the kind "+string(t.Kind)+" does not have this field")
		}
	}
}

func (t *Target) checkURL(add func(field, value, allowed string)) {
	const form = "an address that starts with https:// or http://, without #"
	switch {
	case (t.URL == "") == (t.URLFile == ""):
		add("url", t.URL, "either url or url_file, a file that contains the address")
	case t.URL != "" && !isURL(t.URL):
		add("url", t.URL, form)
	case t.URLFile != "":
		if address, err := textfile.ReadSecret(t.URLFile); err == nil && !isURL(address) { // the address is a secret
			add("url_file", t.URLFile, "a file that contains "+form)
		}
	}
}

// checkRules checks what the target is notified of, and sets the defaults.
func (t *Target) checkRules(add func(field, value, allowed string)) {
	t.GroupFor = cmp.Or(t.GroupFor, defaultGroupFor)
	if t.GroupFor > Age(time.Hour) {
		add("group_for", time.Duration(t.GroupFor).String(), "a duration of at most 1h")
	}
	if t.Alerts == nil && t.Unowned == nil && len(t.SilentSources) == 0 && len(t.Links) == 0 &&
		!t.Sightings && !t.Offers && !t.Assignments && !t.Problems {
		events := "alerts, unowned, sightings, offers, assignments, problems, silent_sources and links"
		if t.Kind == Alertmanager {
			events = "alerts and problems"
		}
		add("alerts", "", "at least one of "+events+" is required")
	}
	severity := func(field string, s *federation.Severity, byDefault federation.Severity) {
		if *s = cmp.Or(federation.ParseSeverity(string(*s)), byDefault); !s.Valid() {
			add(field, string(*s), federation.SeverityForm)
		}
	}
	if a := t.Alerts; a != nil {
		severity("alerts.min_severity", &a.MinSeverity, federation.Info)
		if q, err := query.ParseStored(a.Query, time.Now()); err != nil {
			invalid := fault.Of(err).Fields[0]
			add("alerts.query", invalid.Value, invalid.Allowed)
		} else if q.Mentions(query.State, query.Watched) { // a new alert is compared with the indicators later
			add("alerts.query", a.Query, "a query without is:watched; for matches with indicators, set sightings: true")
		}
		for _, o := range a.Origins {
			if !federation.SiteID(o).Valid() {
				add("alerts.origins", o, "local, peers or the ID of a site")
			}
		}
	}
	if u := t.Unowned; u != nil {
		severity("unowned.min_severity", &u.MinSeverity, federation.Critical)
		u.After = cmp.Or(u.After, defaultUnowned)
	}
	states := []string{string(federation.Healthy), string(federation.LinkDegraded), string(federation.Down)}
	for _, l := range t.Links {
		if !slices.Contains(states, l) {
			add("links", l, strings.Join(states, ", "))
		}
	}
}

func isURL(text string) bool {
	u, err := url.Parse(text)
	return err == nil && (u.Scheme == "https" || u.Scheme == "http") && u.Hostname() != "" && u.Fragment == ""
}

// paths returns the fields that name a file.
func (t *Target) paths() map[string]*string {
	return map[string]*string{
		"url_file": &t.URLFile, "secret_file": &t.SecretFile, "password_file": &t.PasswordFile,
		"authorization_file": &t.AuthorizationFile, "ca_file": &t.CAFile,
	}
}

// SharedFiles returns the paths of the files that each machine of the site needs for the targets, by a description.
func (f *File) SharedFiles() map[string]string {
	all := map[string]string{}
	for name, t := range f.Targets {
		for field, path := range t.paths() {
			if *path != "" {
				all[field+" of the target "+name] = *path
			}
		}
	}
	return all
}
