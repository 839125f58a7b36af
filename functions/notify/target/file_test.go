package target_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/functions/notify/target"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const key = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"

// write creates a file with targets beside the files that it names, and returns its path.
func write(t *testing.T, text string) string {
	t.Helper()
	dir := t.TempDir()
	for name, content := range map[string]string{
		"notify.yaml": text, "key": key + "\n", "short": "whsec_c2hvcnQ=", "password": "s3cret", "empty": " \n", "chat": "https://hooks.example/s3cret", "not-url": "s3cret",
		"bearer": "Bearer s3cret\n", "two-lines": "Bearer\ns3cret",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return filepath.Join(dir, "notify.yaml")
}

func TestReadSetsDefaults(t *testing.T) {
	f, err := target.Read(write(t, `
console: https://soc-a.example/
targets:
  tickets: {kind: json, url: "https://tickets.example/hook", secret_file: key, alerts: , unowned: {}}
  chat: {kind: slack, url_file: chat, group_for: 30s, silent_sources: {wazuh: 2d}, links: [down]}
  on-call: {kind: mail, server: "mail.example:587", from: soc@example.org, to: [a@example.org], username: soc, password_file: password, alerts: {min_severity: HIGH}}
`))
	if err != nil {
		t.Fatal(err)
	}
	all := f.Sorted()
	if len(all) != 3 || all[0].Name != "chat" || all[2].Name != "tickets" || f.Console != "https://soc-a.example" {
		t.Fatalf("got %+v", f)
	}
	tickets := all[2]
	if tickets.Alerts == nil || tickets.Alerts.MinSeverity != "info" || tickets.Unowned.MinSeverity != "critical" ||
		time.Duration(tickets.Unowned.After) != 15*time.Minute || time.Duration(tickets.GroupFor) != 5*time.Second {
		t.Errorf("the defaults are not set: %+v, %+v, %+v", tickets, tickets.Alerts, tickets.Unowned)
	}
	if got := time.Duration(all[0].SilentSources["wazuh"]); got != 48*time.Hour || all[1].Alerts.MinSeverity != "high" {
		t.Errorf("2d is %v, HIGH is %q", got, all[1].Alerts.MinSeverity)
	}
}

func TestReadNamesFieldValueAndAllowedValues(t *testing.T) {
	const chat = "targets: {chat: {kind: slack, url: 'https://a.example', "
	for text, want := range map[string]string{
		"":             "is empty",
		"a: [":         "is not YAML",
		"targets: {}":  "targets: is required",
		"target: {}":   "target: is unknown: use console, targets",
		"targets: [a]": "targets: an object with names and values",
		"console: soc-a\n" + chat + "links: [down]}}":                                    `invalid console "soc-a": use the address`,
		chat + "link: [down]}}":                                                          "targets.chat.link: is unknown: use kind, url,",
		chat + "links: [up]}}":                                                           `invalid targets.chat.links "up": use healthy, degraded, down`,
		chat + "links: down}}":                                                           `invalid targets.chat.links "down": use a list`,
		chat + "alerts: {min_severity: hgh}}}":                                           `invalid targets.chat.alerts.min_severity "hgh": use critical, high`,
		chat + "alerts: {origins: [Berlin]}}}":                                           `invalid targets.chat.alerts.origins "Berlin": use local, peers`,
		chat + "unowned: {after: 15}}}":                                                  `invalid targets.chat.unowned.after "15": use a duration such as`,
		chat + "group_for: 2h, links: [down]}}":                                          `invalid targets.chat.group_for "2h0m0s": use a duration of at most 1h`,
		chat + "links: [down], restricted: yes}}":                                        `invalid targets.chat.restricted "yes": use true or false`,
		chat + "links: [down], links: [healthy]}}":                                       "targets.chat.links: occurs twice",
		chat + "links: [down], to: [a@b.example]}}":                                      `invalid targets.chat.to "a@b.example": use no value`,
		chat + "url_file: chat, links: [down]}}":                                         "targets.chat.url \"https://a.example\": use either url or url_file",
		chat + "}}":                                                                      "targets.chat.alerts: at least one of alerts, unowned",
		"targets: {Chat: {kind: slack, links: [down]}}":                                  `invalid targets "Chat": use a name of 1 to 63`,
		"targets: {a: {kind: irc, links: [down]}}":                                       `invalid targets.a.kind "irc": use json, slack, teams, mail or alertmanager`,
		"targets: {a: {kind: alertmanager, urls: [one], alerts: }}":                      `invalid targets.a.urls "one"`,
		"targets: {a: {kind: alertmanager, links: [down]}}":                              "gets only alerts and problems",
		"targets: {a: {kind: alertmanager, repeat_every: 1s}}":                           "a duration from 5s to 1h",
		"targets: {a: {kind: slack, urls: [one], alerts: }}":                             "slack does not have this field",
		"targets: {a: {kind: teams, url_file: no, links: [down]}}":                       "targets.a.url_file",
		"targets: {a: {kind: teams, url_file: not-url, links: [down]}}":                  "use a file that contains an address",
		"targets: {a: {kind: json, url: 'ftp://a', links: [down]}}":                      `invalid targets.a.url "ftp://a": use an address that starts with https://`,
		"targets: {a: {kind: json, url: 'http://a', links: [down]}}":                     "targets.a.secret_file: is required",
		"targets: {a: {kind: json, url: 'http://a', secret_file: short, links: [down]}}": "at least 24 random bytes",
		"targets: {a: {kind: mail, server: mail, from: x, to: [y], links: [down]}}":      `invalid targets.a.server "mail": use HOST:PORT`,
		"targets: {a: {kind: mail, server: 'm:25', from: a@b.example, to: [a@b.example], username: u, links: [down]}}": "both username and password_file",
	} {
		_, err := target.Read(write(t, text))
		if !fault.Is(err, fault.Invalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s\n got: %v\nwant: %s", text, err, want)
		}
		if err != nil && strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%s: the error contains a secret: %v", text, err)
		}
	}
	if _, err := target.Read(filepath.Join(t.TempDir(), "none.yaml")); !fault.Is(err, fault.Invalid) || !strings.Contains(err.Error(), "none.yaml") {
		t.Errorf("missing file: %v", err)
	}
}

func TestReadRejectsSettingsThatCannotWork(t *testing.T) {
	const chat, mail = "targets: {a: {kind: slack, url: 'https://a.example', alerts: ", "targets: {a: {kind: mail, "
	for _, c := range [][2]string{
		{chat + ", authorization_file: two-lines}}", "use a file with one line"},
		{mail + "tls: ssl}}", `invalid targets.a.tls "ssl": use starttls, implicit or none`},
		{mail + "server: 'mail.example:25', tls: none}}", "none is only for a server on this machine"},
		{mail + "helo: 'a b'}}", `invalid targets.a.helo "a b": use a host name`},
	} {
		_, err := target.Read(write(t, c[0]))
		if !fault.Is(err, fault.Invalid) || !strings.Contains(err.Error(), c[1]) || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%s\n got: %v\nwant: %s", c[0], err, c[1])
		}
	}
}

func TestFirstOfSeveralDocumentsApplies(t *testing.T) {
	const first = "targets: {a: {kind: slack, url: 'https://a.example', alerts: }}\n"
	for rest, want := range map[string]bool{"": false, "---\n": false, "---\ntargets: {}": true, "---\na: [": true} {
		f, err := target.Read(write(t, first+rest))
		if err != nil || f.Targets["a"] == nil || (f.Ignored != nil) != want {
			t.Errorf("%q: got %+v, %v", rest, f, err)
		}
	}
}

func TestSourcesOfRuleIgnoreCase(t *testing.T) {
	rule := target.AlertRule{MinSeverity: federation.Info, Sources: []string{"EDR"}}
	if !rule.Matches(beacon.Alert("id-1", noon)) {
		t.Error("EDR does not match the source edr")
	}
}

func TestFlagsAreReadInAnyCase(t *testing.T) {
	if got := mailTarget(t, "localhost:25", "offers: TRUE, sightings: False"); !got.Offers || got.Sightings {
		t.Errorf("offers is %t and sightings is %t", got.Offers, got.Sightings)
	}
}
