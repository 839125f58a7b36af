package settings

import (
	"cmp"
	"fmt"
	"reflect"
	"regexp"
	"strings"
)

// Variable describes a setting for the documentation.
type Variable struct {
	Name    string `json:"name"` // of the environment variable
	Type    string `json:"type"` // of its value
	Default string `json:"default"`
	Allowed string `json:"allowed"`
	Help    string `json:"help"`
	Example string `json:"example"` // an accepted value
	field   string
	secret  bool // the whole value is secret
	local   bool // the machines of a site may have different values
}

// redacted replaces secrets.
const redacted = "xxxxx"

// Variables returns all settings in the order of their declaration.
func Variables() []Variable {
	t := reflect.TypeFor[Settings]()
	vs := make([]Variable, 0, t.NumField())
	for f := range t.Fields() {
		if f.Tag.Get("env") == "" {
			continue
		}
		vs = append(vs, Variable{
			Name: f.Tag.Get("env"), Type: f.Type.String(), Default: f.Tag.Get("envDefault"),
			Allowed: f.Tag.Get("allowed"), Help: f.Tag.Get("help"),
			Example: cmp.Or(f.Tag.Get("example"), f.Tag.Get("envDefault")),
			field:   f.Name, secret: f.Tag.Get("secret") == "true", local: f.Tag.Get("local") == "true",
		})
	}
	return vs
}

// variable returns the description of a field of [Settings].
func variable(field string) Variable {
	for _, v := range Variables() {
		if v.field == field {
			return v
		}
	}
	panic("unknown field " + field)
}

// topics maps the first setting of each topic to the heading above its table.
var topics = map[string]string{
	"FEDERATION_ENABLED": "Site and mesh", "NATS_URL": "NATS", "DATABASE_URL": "Database",
	"RETENTION_CLOSED_ALERTS_DAYS": "Retention",
	"HTTP_LISTEN":                  "API, console and sign-in", "INGEST_MAPPINGS_DIR": "Sensors, monitoring and logs",
}

// Markdown returns a table of the settings of each topic for the documentation.
func Markdown() string {
	var b strings.Builder
	for _, v := range Variables() {
		if topic, ok := topics[v.Name]; ok {
			fmt.Fprintf(&b,
				"\n## %s\n\n| Variable | Type | Default | Allowed | Example | What it does |\n|---|---|---|---|---|---|\n", topic)
		}
		def := "none"
		if v.Default != "" {
			def = "`" + v.Default + "`"
		}
		fmt.Fprintf(&b, "| `%s` | %s | %s | %s | `%s` | %s |\n", v.Name, v.Type, def, v.Allowed, v.Example, v.Help)
	}
	return b.String() + "\n"
}

var (
	// A password may contain an unescaped @, so a login ends at the last one.
	login       = regexp.MustCompile(`(?s)://([^:@]*)(:.*)?@`)
	bareLogin   = regexp.MustCompile(`^\S*@`)
	secretParam = regexp.MustCompile(`(?i)\b(sslpassword|password|passwd|pwd|token|secret)=('[^']*'|[^&\s]*)`)
)

// Redact replaces the secrets in a value: passwords in URLs and parameters, and tokens in NATS URLs. It does not parse
// URLs, because an invalid URL may contain a password too. If in doubt, it replaces more.
func Redact(value string) string {
	var parts []string
	for part := range strings.SplitSeq(value, ",") {
		if len(parts) > 0 && !strings.Contains(part, "://") {
			parts[len(parts)-1] += "," + part // the comma belongs to the previous URL
			continue
		}
		parts = append(parts, part)
	}
	for i, part := range parts {
		parts[i] = redactURL(secretParam.ReplaceAllString(part, "$1=xxxxx"))
	}
	return strings.Join(parts, ",")
}

// redactURL replaces the secrets in the login of a URL.
func redactURL(v string) string {
	switch {
	case strings.HasPrefix(v, "sqlite:"): // a path has no login
		return v
	case !strings.Contains(v, "://"):
		return bareLogin.ReplaceAllString(v, "xxxxx@")
	}
	return login.ReplaceAllStringFunc(v, func(found string) string {
		user, _, hasPassword := strings.Cut(strings.TrimPrefix(found, "://"), ":")
		switch {
		case hasPassword:
			return "://" + user + ":xxxxx@"
		case strings.HasPrefix(v, "postgres"): // the login is a user name and not a token
			return found
		}
		return "://xxxxx@"
	})
}
