package stix

import (
	"encoding/json"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// MarshalJSON implements json.Marshaler. STIX requires three decimals in created and modified, even if they end in 0.
func (o Object) MarshalJSON() ([]byte, error) {
	type plain Object
	return json.Marshal(struct {
		plain
		Created  string `json:"created,omitempty"`
		Modified string `json:"modified,omitempty"`
	}{plain(o), timestamp(o.Created), timestamp(o.Modified)})
}

// timestamp returns a time in UTC with milliseconds, or an empty string for the zero time.
func timestamp(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format("2006-01-02T15:04:05.000Z")
}

var escaper = strings.NewReplacer(`\`, `\\`, `'`, `\'`)

// hives maps the short names of the registry's hives to the long ones, which STIX requires.
var hives = map[string]string{
	"HKLM": "HKEY_LOCAL_MACHINE", "HKCU": "HKEY_CURRENT_USER", "HKCR": "HKEY_CLASSES_ROOT", "HKU": "HKEY_USERS",
	"HKCC": "HKEY_CURRENT_CONFIG",
}

// patternOf returns the pattern that matches the value of an indicator.
func patternOf(kind, value string) string {
	t := federation.IOCType(kind)
	path, operator := paths[t][0], "="
	if t == federation.IP && strings.Contains(value, ":") {
		path = "ipv6-addr:value"
	}
	if t == federation.IP && federation.IsNetwork(value) {
		operator = "ISSUBSET" // = would match only the network itself, and none of its addresses
	}
	if hive, key, ok := strings.Cut(value, `\`); ok && t == federation.RegistryKey && hives[strings.ToUpper(hive)] != "" {
		value = hives[strings.ToUpper(hive)] + `\` + key
	}
	return "[" + path + " " + operator + " '" + escaper.Replace(value) + "']"
}
