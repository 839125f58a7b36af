package sitedir

import (
	"maps"
	"regexp"
	"strings"

	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// assignment matches a line of site.env in the form that shells, systemd and Compose all accept. Its groups are the
// name, and the value in single quotes, in double quotes or without quotes.
var assignment = regexp.MustCompile(`^(?:export\s+)?([A-Za-z_]\w*)=(?:'([^']*)'|"((?:[^"\\]|\\.)*)"|([^'"].*?))?(?:\s+#.*)?$`)

var unescape = strings.NewReplacer(`\\`, `\`, `\"`, `"`, `\$`, `$`)

// Merge returns the variables in own, completed by those in the text of a site.env. A variable in own also replaces
// the one that names a file with its value, and the other way round.
func Merge(text string, own map[string]string) (map[string]string, error) {
	all := map[string]string{}
	maps.Copy(all, own)
	for i, line := range strings.Split(text, "\n") {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		m := assignment.FindStringSubmatch(line)
		if m == nil { // the line may contain a secret, so the error omits it
			return nil, fault.New(fault.Invalid, "line %d is not valid: use NAME=VALUE, or start a comment with #", i+1)
		}
		if !isSet(own, strings.TrimSuffix(m[1], settings.FileSuffix)) {
			all[m[1]] = m[2] + unescape.Replace(m[3]) + m[4]
		}
	}
	return all, nil
}
