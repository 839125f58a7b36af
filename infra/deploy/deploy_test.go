package deploy_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v4"
	"golang.org/x/mod/semver"

	"github.com/auroramesh/auroramesh/functions"
	"github.com/auroramesh/auroramesh/infra/deploy"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/testkit/testprogram"
)

const root = "../.."

var update = flag.Bool("update", false, "update the generated files")

// list returns the deployment properties of all functions.
func list() []deploy.Function {
	var all []deploy.Function
	for _, e := range functions.BuiltIn() {
		all = append(all, deploy.Function{
			Name: e.Name, Stateless: e.Stateless, Signs: e.Signs, Mesh: e.Mesh, NeedsDirectory: e.NeedsDirectory,
		})
	}
	return all
}

// read returns a file. The path is relative to the root of the repository.
func read(t *testing.T, path string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(root, path))
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

// filesIn returns the paths of all files in a directory, relative to the root of the repository.
func filesIn(t *testing.T, dir string) []string {
	t.Helper()
	var found []string
	err := filepath.WalkDir(filepath.Join(root, dir), func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			rel, relErr := filepath.Rel(root, path)
			found, err = append(found, filepath.ToSlash(rel)), relErr
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

func TestGeneratedFilesAreCurrent(t *testing.T) {
	generated, err := deploy.Files(list())
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range slices.Sorted(maps.Keys(generated)) {
		if *update {
			file := filepath.Join(root, path)
			if err := os.MkdirAll(filepath.Dir(file), 0o750); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(file, []byte(generated[path]), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if diff := cmp.Diff(generated[path], read(t, path)); diff != "" {
			t.Errorf("%s is outdated: run go test ./infra/deploy -update\n%s", path, diff)
		}
	}
	for _, path := range filesIn(t, "infra/systemd/functions") {
		if generated[path] == "" {
			t.Errorf("%s belongs to a function that does not exist", path)
		}
	}
}

// compose contains the parts of compose.yaml that the tests check.
type compose struct {
	Services map[string]struct {
		Command     []string       `yaml:"command"`
		Image       string         `yaml:"image"`
		Build       string         `yaml:"build"`
		PullPolicy  string         `yaml:"pull_policy"`
		Profiles    []string       `yaml:"profiles"`
		Environment map[string]any `yaml:"environment"`
		Healthcheck map[string]any `yaml:"healthcheck"`
		DependsOn   map[string]struct {
			Condition string `yaml:"condition"`
		} `yaml:"depends_on"`
		Volumes  []string `yaml:"volumes"`
		Networks []string `yaml:"networks"`
	} `yaml:"services"`
	Networks map[string]any `yaml:"networks"`
	Volumes  map[string]any `yaml:"volumes"`
}

func TestComposeDefinesServiceForEachFunction(t *testing.T) {
	var c compose
	if err := yaml.Load([]byte(read(t, "compose.yaml")), &c); err != nil {
		t.Fatal(err)
	}
	var built []string
	want := map[string]string{"authority": "[]"}
	for suffix, profile := range map[string]string{"": "[]", "-b": "[site-b]"} {
		for _, name := range functions.Names() {
			want[name+suffix] = profile
		}
		for _, name := range []string{"nats", "postgres", "migrate", "renewal", "hubs"} {
			want[name+suffix] = profile
		}
	}
	got := map[string]string{}
	for name, s := range c.Services {
		got[name] = fmt.Sprint(s.Profiles)
		function := strings.TrimSuffix(name, "-b")
		if isFunction(function) && !slices.Equal(s.Command, []string{"run", function}) {
			t.Errorf("%s runs %v", name, s.Command)
		}
		if s.Healthcheck == nil || s.Image == "" {
			t.Errorf("%s has no health check or no image", name)
		}
		for needs, how := range s.DependsOn {
			if _, ok := c.Services[needs]; !ok || !strings.HasPrefix(how.Condition, "service_") {
				t.Errorf("%s depends on %s with the condition %q", name, needs, how.Condition)
			}
		}
		for _, n := range s.Networks {
			if _, ok := c.Networks[n]; !ok {
				t.Errorf("%s uses the undefined network %s", name, n)
			}
		}
		for _, v := range s.Volumes {
			from, _, _ := strings.Cut(v, ":")
			if _, ok := c.Volumes[from]; !ok && !strings.HasPrefix(from, "./") {
				t.Errorf("%s mounts the undefined volume %s", name, from)
			}
		}
		if strings.HasPrefix(name, "postgres") {
			continue // its variables are those of PostgreSQL
		}
		if s.Build != "" {
			built = append(built, name)
		}
		// Otherwise Compose requests the image from a registry before it builds it.
		if strings.HasPrefix(s.Image, "auroramesh:") && s.PullPolicy != "never" {
			t.Errorf("%s has the pull policy %q, want never", name, s.PullPolicy)
		}
		for variable := range s.Environment {
			if variable != "PGPASSWORD" { // a variable of every PostgreSQL client
				checkSetting(t, "compose.yaml: "+name, variable)
			}
		}
	}
	// Compose builds services in parallel, and fails if two of them create the same image.
	if !slices.Equal(built, []string{"migrate"}) {
		t.Errorf("the services %q build the image, want only migrate", built)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the services and their profiles (-want +got):\n%s", diff)
	}
}

func isFunction(name string) bool {
	return slices.ContainsFunc(list(), func(f deploy.Function) bool { return f.Name == name })
}

// The key of the authority is sites/ca.key. All mounts that are not listed are read-only and of the own site.
func TestComposeLimitsAccessToSiteDirectories(t *testing.T) {
	var c compose
	if err := yaml.Load([]byte(read(t, "compose.yaml")), &c); err != nil {
		t.Fatal(err)
	}
	got := map[string][]string{}
	for name, s := range c.Services {
		for _, v := range s.Volumes {
			if from, _, _ := strings.Cut(v, ":"); from[0] == '.' && v != "./sites/"+s.Networks[0]+":/etc/auroramesh:ro" {
				got[name] = append(got[name], from)
			}
		}
	}
	want := map[string][]string{
		"authority": {"./sites"}, "renewal": {"./sites/site-a"}, "hubs": {"./sites/site-a"},
		"renewal-b": {"./sites/site-b"}, "hubs-b": {"./sites/site-b"},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the mounts (-want +got):\n%s", diff)
	}
}

// checkSetting reports an error if no setting has the given name.
func checkSetting(t *testing.T, where, variable string) {
	t.Helper()
	name := strings.TrimSuffix(variable, settings.FileSuffix)
	matches := func(v settings.Variable) bool { return v.Name == name || v.Name == variable }
	if !slices.ContainsFunc(settings.Variables(), matches) {
		t.Errorf("%s sets %s, which is not a setting", where, variable)
	}
}

func TestComposeUsesValidSettings(t *testing.T) {
	var c compose
	if err := yaml.Load([]byte(read(t, "compose.yaml")), &c); err != nil {
		t.Fatal(err)
	}
	for name, s := range c.Services {
		if !isFunction(strings.TrimSuffix(name, "-b")) {
			continue
		}
		env := map[string]string{}
		for variable, value := range s.Environment {
			env[variable] = fmt.Sprint(value)
		}
		if _, err := settings.Load(env); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// document contains the parts of a manifest that the tests check.
type document struct {
	APIVersion string `yaml:"apiVersion"`
	Kind       string `yaml:"kind"`
	Metadata   struct {
		Name string `yaml:"name"`
	} `yaml:"metadata"`
	Spec struct {
		Replicas       int            `yaml:"replicas"`
		MinAvailable   int            `yaml:"minAvailable"`
		Selector       map[string]any `yaml:"selector"`
		ScaleTargetRef struct {
			Name string `yaml:"name"`
		} `yaml:"scaleTargetRef"`
		Template struct {
			Metadata struct {
				Labels map[string]string `yaml:"labels"`
			} `yaml:"metadata"`
			Spec struct {
				Containers []container `yaml:"containers"`
				Volumes    []struct {
					Secret struct {
						Items []struct {
							Key string `yaml:"key"`
						} `yaml:"items"`
					} `yaml:"secret"`
				} `yaml:"volumes"`
			} `yaml:"spec"`
		} `yaml:"template"`
	} `yaml:"spec"`
	Resources          []string `yaml:"resources"`
	ConfigMapGenerator []struct {
		Name     string   `yaml:"name"`
		Literals []string `yaml:"literals"`
	} `yaml:"configMapGenerator"`
}

type container struct {
	Args []string `yaml:"args"`
	Env  []struct {
		Name  string `yaml:"name"`
		Value string `yaml:"value"`
	} `yaml:"env"`
	Ports []struct {
		Name string `yaml:"name"`
	} `yaml:"ports"`
	StartupProbe   *probe `yaml:"startupProbe"`
	LivenessProbe  *probe `yaml:"livenessProbe"`
	ReadinessProbe *probe `yaml:"readinessProbe"`
}

type probe struct {
	HTTPGet struct {
		Path string `yaml:"path"`
		Port any    `yaml:"port"`
	} `yaml:"httpGet"`
}

// documents returns the manifests in a file.
func documents(t *testing.T, path string) []document {
	t.Helper()
	var docs []document
	for text := range strings.SplitSeq(read(t, path), "\n---\n") {
		var d document
		if err := yaml.Load([]byte(text), &d); err != nil {
			t.Fatalf("%s: %v in\n%s", path, err, text)
		}
		docs = append(docs, d)
	}
	return docs
}

func TestKubernetesDeploysEachFunctionWithProbesBudgetAndKeys(t *testing.T) {
	deployed, budgets, keys := map[string]bool{}, map[string]bool{}, map[string][]string{}
	for _, d := range documents(t, "infra/kubernetes/base/functions.yaml") {
		switch d.Kind {
		case "PodDisruptionBudget":
			budgets[d.Metadata.Name] = d.Spec.MinAvailable == 1
			continue
		case "Deployment":
		default:
			t.Errorf("%s is a %s", d.Metadata.Name, d.Kind)
			continue
		}
		deployed[d.Metadata.Name] = true
		if d.Spec.Replicas < 2 || len(d.Spec.Template.Spec.Containers) != 1 {
			t.Errorf("%s has %d replicas and %d containers", d.Metadata.Name, d.Spec.Replicas,
				len(d.Spec.Template.Spec.Containers))
			continue
		}
		if diff := cmp.Diff(map[string]any{"matchLabels": toAny(d.Spec.Template.Metadata.Labels)},
			d.Spec.Selector); diff != "" {
			t.Errorf("%s does not select its own pods: %s", d.Metadata.Name, diff)
		}
		c := d.Spec.Template.Spec.Containers[0]
		if !slices.Equal(c.Args, []string{"run", d.Metadata.Name}) {
			t.Errorf("%s runs %v", d.Metadata.Name, c.Args)
		}
		for what, p := range map[string]*probe{"startup": c.StartupProbe, "liveness": c.LivenessProbe,
			"readiness": c.ReadinessProbe} {
			if p == nil || !slices.Contains([]string{"/health/live", "/health/ready"}, p.HTTPGet.Path) ||
				p.HTTPGet.Port != "metrics" {
				t.Errorf("%s has the %s probe %+v", d.Metadata.Name, what, p)
			}
		}
		for _, e := range c.Env {
			checkSetting(t, "the deployment of "+d.Metadata.Name, e.Name)
		}
		keys[d.Metadata.Name] = nil
		for _, v := range d.Spec.Template.Spec.Volumes {
			for _, i := range v.Secret.Items {
				if strings.HasSuffix(i.Key, ".nk") || strings.HasSuffix(i.Key, ".key") {
					keys[d.Metadata.Name] = append(keys[d.Metadata.Name], i.Key)
				}
			}
		}
	}
	for _, f := range functions.All() {
		want := []string{"functions.nk"}
		if f.Signs {
			want = append(want, "identity.nk")
		}
		if !slices.Equal(keys[f.Name], want) {
			t.Errorf("the pods of %s mount the keys %q, want %q", f.Name, keys[f.Name], want)
		}
	}
	for _, name := range functions.Names() {
		if !deployed[name] || !budgets[name] {
			t.Errorf("%s is deployed: %t, and has a budget: %t", name, deployed[name], budgets[name])
		}
	}
	if len(deployed) != len(functions.Names()) || len(budgets) != len(deployed) {
		t.Errorf("found %d deployments and %d budgets for %d functions", len(deployed), len(budgets), len(functions.Names()))
	}
}

func toAny(labels map[string]string) map[string]any {
	all := map[string]any{}
	for k, v := range labels {
		all[k] = v
	}
	return all
}

func TestManifestsAreValidAndUsedByKustomization(t *testing.T) {
	named := map[string]bool{}
	for _, path := range filesIn(t, "infra/kubernetes") {
		dir, ok := strings.CutSuffix(path, "/kustomization.yaml")
		if !ok {
			continue
		}
		for _, d := range documents(t, path) {
			for _, r := range d.Resources {
				named[filepath.ToSlash(filepath.Join(dir, r))] = true
			}
			for _, g := range d.ConfigMapGenerator {
				env := map[string]string{}
				for _, l := range g.Literals {
					name, value, _ := strings.Cut(l, "=")
					if env[name] = value; g.Name == "auroramesh" {
						checkSetting(t, dir, name)
					}
				}
				if _, err := settings.Load(env); g.Name == "auroramesh" && err != nil {
					t.Errorf("%s: %v", dir, err)
				}
			}
		}
	}
	for _, path := range filesIn(t, "infra/kubernetes") {
		for _, d := range documents(t, path) {
			if d.APIVersion == "" || d.Kind == "" {
				t.Errorf("%s has a document without a kind", path)
			}
			if d.Kind == "ScaledObject" && !slices.Contains(functions.Names(), d.Spec.ScaleTargetRef.Name) {
				t.Errorf("%s scales %q", path, d.Spec.ScaleTargetRef.Name)
			}
		}
		if filepath.Base(path) != "kustomization.yaml" && !named[path] {
			t.Errorf("no kustomization uses %s", path)
		}
	}
}

func TestKustomizeBuildsManifests(t *testing.T) {
	kustomize := testprogram.Find(t, "kustomize")
	for _, site := range []string{"site-a", "site-b"} {
		var errs strings.Builder
		cmd := exec.Command(kustomize, "build", filepath.Join(root, "infra/kubernetes", site))
		cmd.Stderr = &errs
		out, err := cmd.Output()
		if err != nil {
			t.Errorf("%s: %v: %s", site, err, errs.String())
			continue
		}
		if n := strings.Count(string(out), "\nkind: Deployment\n"); n != len(functions.Names()) {
			t.Errorf("%s has %d deployments of %d functions", site, n, len(functions.Names()))
		}
		if strings.Contains(string(out), "image: auroramesh\n") {
			t.Errorf("%s has an image without a registry", site)
		}
	}
}

// The target does not start these functions, because not every site can run them.
func TestPackageAndManualCoverFunctionsThatNeedDirectory(t *testing.T) {
	for _, f := range list() {
		for _, path := range []string{"infra/release/nfpm.yaml", "docs/setup/install.md", "docs/operate/upgrade.md"} {
			if f.NeedsDirectory && !strings.Contains(read(t, path), "auroramesh@"+f.Name) {
				t.Errorf("%s lacks the unit of %s", path, f.Name)
			}
		}
	}
}

func TestSystemdUnitsCoverAllFunctions(t *testing.T) {
	target := read(t, "infra/systemd/auroramesh.target")
	ports := map[string]bool{}
	for _, name := range functions.Names() {
		if !strings.Contains(target, "\nWants=auroramesh@"+name+".service\n") {
			t.Errorf("the target does not want %s", name)
		}
		for line := range strings.Lines(read(t, "infra/systemd/functions/"+name+".env")) {
			variable, value, ok := strings.Cut(strings.TrimSpace(line), "=")
			if strings.HasPrefix(line, "#") {
				continue
			}
			if checkSetting(t, name+".env", variable); !ok || ports[value] {
				t.Errorf("%s.env contains the invalid or repeated value %q", name, line)
			}
			ports[value] = true
		}
	}
	// TestSystemdAcceptsUnits checks the directives if systemd is installed. This checks only their form.
	for _, path := range filesIn(t, "infra/systemd") {
		if strings.HasSuffix(path, ".env") {
			continue
		}
		for line := range strings.Lines(read(t, path)) {
			if !regexp.MustCompile(`^(#.*|\[[A-Z][a-z]+\]|[A-Z][A-Za-z]+=.*|)\n$`).MatchString(line) {
				t.Errorf("%s: invalid line %q", path, line)
			}
		}
	}
}

// If the database starts minutes after the site, systemd must keep restarting all units, and no unit may fail because
// the migration failed.
func TestSystemdUnitsRestartWithoutLimit(t *testing.T) {
	for _, name := range []string{"auroramesh", "auroramesh@", "auroramesh-migrate", "auroramesh-nats"} {
		unit := read(t, "infra/systemd/"+name+".service")
		if !strings.Contains(unit, "\nStartLimitIntervalSec=0\n") ||
			!regexp.MustCompile(`\nRestart=(always|on-failure)\n`).MatchString(unit) {
			t.Errorf("%s is not restarted without limit", name)
		}
		if regexp.MustCompile(`\n(Requires|BindsTo|Requisite)=`).MatchString(unit) {
			t.Errorf("%s fails if another unit fails", name)
		}
	}
	for _, line := range []string{`After=.* auroramesh-migrate\.service`, `Wants=.* auroramesh-migrate\.service`} {
		if !regexp.MustCompile(`\n` + line + `\n`).MatchString(read(t, "infra/systemd/auroramesh@.service")) {
			t.Errorf("auroramesh@.service has no line %s", line)
		}
	}
}

func TestSystemdAcceptsUnits(t *testing.T) {
	analyze := testprogram.Find(t, "systemd-analyze")
	dir := t.TempDir()
	for _, path := range filesIn(t, "infra/systemd") {
		text := strings.NewReplacer("/usr/local/bin/auroramesh", "/bin/true", "/usr/local/bin/nats-server",
			"/bin/true").Replace(read(t, path))
		if err := os.WriteFile(filepath.Join(dir, filepath.Base(path)), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	out, err := exec.Command(analyze, "verify", "--man=no", "--recursive-errors=no",
		filepath.Join(dir, "auroramesh.service"), filepath.Join(dir, "auroramesh@heartbeat.service"),
		filepath.Join(dir, "auroramesh-migrate.service"), filepath.Join(dir, "auroramesh-nats.service"), filepath.Join(dir,
			"auroramesh.target")).CombinedOutput()
	if err != nil || strings.Contains(string(out), dir) {
		t.Errorf("systemd-analyze: %v\n%s", err, out)
	}
}

func TestPrometheusScrapesAllSystemdUnits(t *testing.T) {
	var groups []struct {
		Targets []string
		Labels  map[string]string
	}
	if err := json.Unmarshal([]byte(read(t, "infra/prometheus/functions.json")), &groups); err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, g := range groups {
		names = append(names, g.Labels["function"])
		if env := read(t, "infra/systemd/functions/"+g.Labels["function"]+".env"); len(g.Targets) != 1 ||
			!strings.Contains(env, "METRICS_LISTEN="+g.Targets[0]+"\n") {
			t.Errorf("%s is scraped at %v, but its unit has %s", g.Labels["function"], g.Targets, env)
		}
	}
	if diff := cmp.Diff(functions.Names(), names); diff != "" {
		t.Error(diff)
	}
}

func TestDeploymentUsesVersionsOfModuleOrNewerPatches(t *testing.T) {
	find := func(path, pattern string) string {
		return "v" + regexp.MustCompile(pattern).FindStringSubmatch(read(t, path))[1]
	}
	for module, deployed := range map[string]string{
		find("go.mod", `nats-server/v2 v(\S+)`): "v" + deploy.NATS,
		find("go.mod", `(?m)^go (\S+)$`):        find("Dockerfile", `FROM golang:(\S+)-alpine AS build`),
	} {
		if semver.MajorMinor(deployed) != semver.MajorMinor(module) || semver.Compare(deployed, module) < 0 {
			t.Errorf("go.mod has %s, but the deployment has %s", module, deployed)
		}
	}
	for _, path := range []string{"infra/kubernetes/site-a/kustomization.yaml",
		"infra/kubernetes/site-b/kustomization.yaml"} {
		if !strings.Contains(read(t, path), "newTag: "+deploy.NATS+"-alpine}") {
			t.Errorf("%s does not use nats-server %s", path, deploy.NATS)
		}
	}
	if !strings.Contains(read(t, "Dockerfile"), "\nUSER 65532:65532\n") {
		t.Error("the image runs as root")
	}
}
