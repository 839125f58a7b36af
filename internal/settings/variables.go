package settings

import (
	"cmp"
	"fmt"
	"reflect"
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
