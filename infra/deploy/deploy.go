// Package deploy generates the deployment files of a site from the list of its functions: compose.yaml, the Kubernetes
// manifests and the systemd units. The templates contain the parts that are the same for every function. The settings
// of a site are in the directories around the generated files. A test compares the files with the templates, and
// updates them with the flag -update.
package deploy

import (
	"bytes"
	"embed"
	"fmt"
	"slices"
	"strings"
	"text/template"
)

// Function contains the properties of a function that affect its deployment.
type Function struct {
	Name string
	// Stateless is set if the function does not use the database.
	Stateless bool
	// Signs is set if the function needs the signing key of the site.
	Signs bool
	// Mesh is set if the function cannot run with FEDERATION_ENABLED=false.
	Mesh bool
	// NeedsDirectory is set if the function writes to the directory of the site.
	NeedsDirectory bool
}

// Versions of the programs that auroramesh needs.
const (
	NATS       = "2.15.4"
	PostgreSQL = "17"
)

// FirstMetricsPort is the port for the metrics of the first function in [metricsPorts] if each function is a systemd
// unit. Each further function uses the next port.
const FirstMetricsPort = 9101

// metricsPorts contains every function in the order of its port. Add new functions at the end: during an upgrade,
// functions of both versions run, and a function must not use the port of another one.
var metricsPorts = []string{
	"access", "alertquery", "topologyquery", "alertrelay", "alertintake", "peeradmit", "sharing", "trust",
	"alertsink", "ledger",
	"backlog", "deliverywatch", "reconcile", "staleness", "retention", "linkprobe", "healthsink",
	"heartbeat", "deadletters",
	"gateway", "search", "timeline", "sitelog", "notify", "policy", "indicators", "invoke", "sources",
}

//go:embed templates
var templates embed.FS

// generated maps the path of each generated file to the name of its template. The path is relative to the root of the
// repository.
var generated = map[string]string{
	"compose.yaml":                             "compose.yaml.tmpl",
	"infra/kubernetes/base/functions.yaml":     "functions.yaml.tmpl",
	"infra/systemd/auroramesh.target":          "auroramesh.target.tmpl",
	"infra/systemd/auroramesh-replica.service": "auroramesh-replica.service.tmpl",
	"infra/systemd/last-to-stop.conf":          "last-to-stop.conf.tmpl",
	"infra/systemd/site-directory.conf":        "site-directory.conf.tmpl",
	"infra/prometheus/functions.json":          "targets.json.tmpl",
	"infra/systemd/functions/" + each + ".env": "function.env.tmpl",
}

// each is a placeholder in a path. The name of each function replaces it.
const each = "FUNCTION"

// data contains the values for a template.
type data struct {
	All        []Function // the Functions and the Writers
	Functions  []Function // without the Writers
	Writers    []Function // those that need the directory of the site
	Function   Function   // set only for files that exist once per function
	NATS       string
	PostgreSQL string
	Sites      []siteData
}

// siteData describes one of the two sites in compose.yaml.
type siteData struct {
	ID, Name, Tier string
	NameVariable   string // variable in .env that replaces Name
	Suffix         string // appended to the names of its services
	Profile        string // empty: the site is always started
	Conf           string // configuration file of its NATS server
	APIPort        int
	NATSPort       int // on loopback, for auroramesh authority and the nats command
	LeafPort       int // port for leafnodes; 0 if the server does not accept them
}

// Runs reports whether the site has a container for a function. Only the primary has the authority.
func (s siteData) Runs(f Function) bool { return f.Name != "authority" || s.Tier == "primary" }

var sites = []siteData{
	{
		ID: "site-a", Name: "Site A", Tier: "primary", Conf: "nats-server.conf", APIPort: 8000, NATSPort: 4222,
		LeafPort: 7422, NameVariable: "FEDERATION_SITE_NAME",
	},
	{
		ID: "site-b", Name: "Site B", Tier: "secondary", Suffix: "-b", Profile: "site-b", Conf: "nats-leaf.conf",
		APIPort: 8002, NATSPort: 4223, NameVariable: "AURORA_SITE_NAME_B",
	},
}

// Files returns the content of the generated files by path, relative to the root of the repository.
func Files(functions []Function) (map[string]string, error) {
	writers := slices.DeleteFunc(slices.Clone(functions), func(f Function) bool { return !f.NeedsDirectory })
	functions = slices.DeleteFunc(slices.Clone(functions), func(f Function) bool { return f.NeedsDirectory })
	t, err := template.New("").Funcs(template.FuncMap{
		"last": func(i int) bool { return i == len(functions)-1 },
		"metricsPort": func(name string) (int, error) {
			i := slices.Index(metricsPorts, name)
			if i < 0 {
				return 0, fmt.Errorf("the function %s has no port: add it to metricsPorts", name)
			}
			return FirstMetricsPort + i, nil
		},
	}).ParseFS(templates, "templates/*.tmpl")
	if err != nil {
		return nil, fmt.Errorf("reading the templates: %w", err)
	}
	files := map[string]string{}
	render := func(path, name string, d data) error {
		var b bytes.Buffer
		if err := t.ExecuteTemplate(&b, name, d); err != nil {
			return fmt.Errorf("generating %s: %w", path, err)
		}
		files[path] = b.String()
		return nil
	}
	for path, name := range generated {
		d := data{Functions: functions, Writers: writers, NATS: NATS, PostgreSQL: PostgreSQL, Sites: sites}
		d.All = slices.Concat(functions, writers)
		if !strings.Contains(path, each) {
			if err := render(path, name, d); err != nil {
				return nil, err
			}
			continue
		}
		for _, f := range functions {
			d.Function = f
			if err := render(strings.ReplaceAll(path, each, f.Name), name, d); err != nil {
				return nil, err
			}
		}
	}
	return files, nil
}
