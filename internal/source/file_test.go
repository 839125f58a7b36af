package source_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/source"
	"github.com/auroramesh/auroramesh/internal/source/poll"
)

func write(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "sources.yaml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestReadNamesFieldValueAndWhatIsAllowed(t *testing.T) {
	for entries, want := range map[string]string{
		"{name: a}":                              "sources[0].file: one of file, syslog, poll, indicators and key is required",
		"{file: a}":                              "sources[0].name: a name of",
		"{name: a, file: a}, {name: a, file: b}": `sources[1].name "a": use each name once`,
		"{name: a, file: a, poll: defender}":     "sources[0].poll: is not allowed for a source of the kind file",
		"{name: a, file: a, timezone: Berlin}":   `timezone "Berlin": use a time zone such as Europe/Berlin`,
		"{name: a, file: a, silent_after: 60}":   `silent_after "60": use a duration from 1s to 365d`,
		"{name: a, file: a}, {name: b, file: a}": "use another file than the source a",
		"{name: a, file: a, min_severity: hgh}":  `min_severity "hgh": use critical`,
		"{name: a, file: a, exclude: ['']}":      "exclude: must have no blank text",
		"{name: a, path: a}":                     "sources[0].path: is unknown: use name, file,",
		"{key: a, name: a}":                      "sources[0].name: is not allowed for a source of the kind http",

		"{name: a, syslog: '0.0.0.0:514'}":                                 "use udp://, tcp:// or tls:// with an address and a port",
		"{name: a, syslog: 'udp://0.0.0.0:5514'}":                          "allow: is required",
		"{name: a, syslog: 'udp://:5514', allow: [10.0.0]}":                `allow "10.0.0": use an address`,
		"{name: a, syslog: 'tls://localhost:6514'}":                        "cert_file: is required for tls://",
		"{name: a, syslog: 'tcp://0.0.0.0:5514', client_ca_file: ca.pem}":  "use tls:// with cert_file",
		"{name: a, poll: falcon}":                                          "use crowdstrike, defender, elastic, opensearch, sentinel, or the path",
		"{name: a, poll: defender}":                                        "tenant: is required for defender",
		"{name: a, poll: crowdstrike, client_id: a}":                       "together with client_secret_file",
		"{name: a, poll: elastic, url: 'https://es', with: {indices: a}}":  "with.indices: is unknown: elastic has the parameters index, query, url",
		"{name: a, poll: elastic, url: 'user:hunter2@es:9200'}":            "url: must begin with https://",
		"{name: a, indicators: 'ftp://example.com/list?key=hunter2'}":      "indicators: must be a path, or begin with https://",
		"{name: a, indicators: list.txt, tlp: purple}":                     `tlp "purple"`,
		"{name: a, indicators: list.txt, every: 12h, until: 1d}":           "at least four times every",
		"{name: a, indicators: 'https://example.com/list.txt', user: soc}": "password_file: is required together with user",
	} {
		_, err := source.Read(write(t, "sources: ["+entries+"]"))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v, want %q", entries, err, want)
		}
	}
	_, err := source.Read(write(t, "sources: [{name: a, file: a}]\n---\nsources: [{name: b, file: b}]"))
	if err == nil || !strings.Contains(err.Error(), "more than one document") {
		t.Errorf("a second document gives %v", err)
	}
}

func TestReadSetsDefaultsAndResolvesPaths(t *testing.T) {
	path := write(t, `sources:
  - {name: own, poll: api.yaml, headers_file: key}
  - {name: list, indicators: "https://example.com/list?key=hunter2", tlp: "TLP:GREEN"}
  - {key: Splunk EU}`)
	f, err := source.Read(path)
	if err != nil {
		t.Fatal(err)
	}
	dir, own, list := filepath.Dir(path), f.Sources[0], f.Sources[1]
	if own.Poll != filepath.Join(dir, "api.yaml") || own.HeadersFile != filepath.Join(dir, "key") ||
		own.Every.Duration() != time.Minute || own.Overlap.Duration() != 15*time.Minute {
		t.Errorf("got %+v", own)
	}
	if list.Location() != "https://example.com/list" || list.TLP != "green" || list.Every.Duration() != time.Hour {
		t.Errorf("got %+v", list)
	}
	if got := f.Sources[2].Name; got != "key:Splunk EU" {
		t.Errorf("the key has the name %q", got)
	}
}

func TestExamplesInManualAreValid(t *testing.T) {
	guide, err := os.ReadFile("../../docs/connect/sources.md")
	if err != nil {
		t.Fatal(err)
	}
	reference, err := os.ReadFile("../../docs/reference/sources.md")
	if err != nil {
		t.Fatal(err)
	}
	examples := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllStringSubmatch(string(guide)+string(reference), -1)
	if len(examples) < 3 {
		t.Fatalf("found only %d examples", len(examples))
	}
	for _, m := range examples {
		if path := write(t, m[1]); strings.HasPrefix(m[1], "sources:") {
			_, err = source.Read(path)
		} else {
			_, err = poll.Load(path)
		}
		if err != nil {
			t.Errorf("%s\n%v", m[1], err)
		}
	}
}
