package enrol

import (
	"regexp"
	"strings"
	"testing"
)

func TestMergeUpdatesOnlyChangedVariables(t *testing.T) {
	for name, test := range map[string]struct {
		form                *regexp.Regexp
		text, before, after string
		want                string
		changes             []string
	}{
		"without a difference everything stays": {
			form:   envVariable,
			text:   "# mine\nTIER=other\nHTTP_AUTH=required",
			before: "TIER=primary\nREMOVED=1\n", after: "TIER=primary\nREMOVED=1\n",
			want: "# mine\nTIER=other\nHTTP_AUTH=required",
		},
		"a difference replaces the value that is valid": {
			form:   envVariable,
			text:   "LISTEN=:1\nLISTEN=:2\nLISTEN_ALL=:3\n# LISTEN=:4\n",
			before: "LISTEN=:1\n", after: "LISTEN=:5\n",
			want:    "LISTEN=:1\nLISTEN=:5\nLISTEN_ALL=:3\n# LISTEN=:4\n",
			changes: []string{"- LISTEN=:2", "+ LISTEN=:5"},
		},
		"a value that is already right is no change": {
			form: envVariable, text: "LISTEN=:5\n", before: "LISTEN=:1\n", after: "LISTEN=:5\n", want: "LISTEN=:5\n",
		},
		"what people added to a value stays": {
			form:   envVariable,
			text:   "FILES=/a/server.crt,/a/ca.crt,/r/server.crt\n",
			before: "FILES=/a/server.crt,/a/ca.crt\n", after: "FILES=/a/site.crt,/a/ca.crt\n",
			want:    "FILES=/a/site.crt,/a/ca.crt,/r/server.crt\n",
			changes: []string{"- FILES=/a/server.crt,/a/ca.crt,/r/server.crt", "+ FILES=/a/site.crt,/a/ca.crt,/r/server.crt"},
		},
		"a value replaces the file that contained it, and no secret is listed": {
			form:   envVariable,
			text:   "DATABASE_URL_FILE=/run/db\nA=postgres://u:old@h/d\n",
			before: "DATABASE_URL=/run/db\nA=\n", after: "DATABASE_URL=postgres://u:secret@h/d\nA=postgres://u:new@h/d\n",
			want: "DATABASE_URL=postgres://u:secret@h/d\nA=postgres://u:new@h/d\n",
			changes: []string{
				"- DATABASE_URL_FILE=/run/db", "+ DATABASE_URL=postgres://u:xxxxx@h/d",
				"- A=postgres://u:xxxxx@h/d", "+ A=postgres://u:xxxxx@h/d",
			},
		},
		"a new variable is added, and one that is not used is commented out": {
			form:   confVariable,
			text:   "AURORA_LEAFNODE_LISTEN = 0.0.0.0:7422 # mine\nmax_payload: 8MB",
			before: "AURORA_LEAFNODE_LISTEN: \"0.0.0.0:7422\" # sites\n", after: "AURORA_HUBS: [\"tls://r:7422\"] # relays\n",
			want: "# AURORA_LEAFNODE_LISTEN = 0.0.0.0:7422 # mine\nmax_payload: 8MB\nAURORA_HUBS: [\"tls://r:7422\"] # relays\n",
			changes: []string{"+ AURORA_HUBS: [\"tls://r:7422\"]", "- AURORA_LEAFNODE_LISTEN = 0.0.0.0:7422",
				"+ # AURORA_LEAFNODE_LISTEN = 0.0.0.0:7422"},
		},
		"a list may have several lines, and the comment after a value stays": {
			form:   confVariable,
			text:   "AURORA_GATEWAYS: [ # don't use [x]\n  { name: n, urls: [\"tls://[::1]:7222\", 'tls://b:1'] }\n] # mine\nAURORA_DIR 'a b' # mine\n",
			before: "AURORA_GATEWAYS: [ # regions\n]\nAURORA_DIR: \"c\"\n", after: "AURORA_GATEWAYS: [ # regions\n  { name: \"s\" }\n]\nAURORA_DIR: \"d\"\n",
			want: "AURORA_GATEWAYS: [ # regions\n  { name: \"s\" }\n] # mine\nAURORA_DIR: \"d\" # mine\n",
			changes: []string{"- AURORA_GATEWAYS: [ # don't use [x]",
				"-   { name: n, urls: [\"tls://[::1]:7222\", 'tls://b:1'] }", "- ]", "+ AURORA_GATEWAYS: [ # regions", "+   { name: \"s\" }", "+ ]", "- AURORA_DIR 'a b'", "+ AURORA_DIR: \"d\""},
		},
		"a block is added whole": {
			form:   confVariable,
			text:   "AURORA_A: 1\n",
			before: "AURORA_A: 1\n", after: "AURORA_A: 1\ngateway {\n  tls {\n    timeout: 5\n  }\n}\n",
			want:    "AURORA_A: 1\ngateway {\n  tls {\n    timeout: 5\n  }\n}\n",
			changes: []string{"+ gateway {", "+   tls {", "+     timeout: 5", "+   }", "+ }"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			got, changes := merge(test.text, test.before, test.after, test.form)
			if got != test.want {
				t.Errorf("the text is\n%s\nwant\n%s", got, test.want)
			}
			if got, want := strings.Join(changes, "\n"), strings.Join(test.changes, "\n"); got != want {
				t.Errorf("the changes are\n%s\nwant\n%s", got, want)
			}
		})
	}
}
