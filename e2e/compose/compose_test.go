//go:build linux

// Package compose_test runs the commands of docs/setup/containers.md: two sites in containers, as compose.yaml and
// compose.small.yaml define them. It also runs the pods of infra/kubernetes/small in Docker.
//
// It needs Docker with Compose, kustomize, root and debootstrap, but no image registry: images/build.sh builds the
// images that compose.yaml and the Dockerfile name. They stay on the machine for the next run. Everything else is
// removed. The tests run only if AURORAMESH_COMPOSE is set.
package compose_test

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/testkit/plaintest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	// wanted is the environment variable that enables these tests.
	wanted = "AURORAMESH_COMPOSE"
	root   = "../.."
	// project is the name of the containers, networks and volumes, and the tag of the image. With another name than in
	// compose.yaml, the test cannot change the sites of a user.
	project = "auroramesh-test"
	// limit is the time for one command. The longest one builds the image.
	limit = 20 * time.Minute
)

// stack is a copy of the repository in which the commands run.
type stack struct {
	dir string
	env []string
	doc string
}

// TestDocumentedCommandsRunSitesInContainers follows docs/setup/containers.md from its first to its last command.
func TestDocumentedCommandsRunSitesInContainers(t *testing.T) {
	if os.Getenv(wanted) == "" {
		t.Skip("SKIPPED, NOT RUN IN CONTAINERS, BECAUSE 50 CONTAINERS ARE SLOW: set " + wanted + "=1")
	}
	if out, err := exec.Command("docker", "info", "--format", "{{.ServerVersion}}").CombinedOutput(); err != nil {
		t.Fatalf("no Docker engine answers: %v: %s", err, out)
	}
	s := prepare(t)

	t.Run("one container per site", s.small)
	s.reset(t)
	t.Run("migrate-site-b works in a new clone", func(t *testing.T) {
		printedSite(t, "site-b", s.run(t, "just migrate-site-b"))
		// A new password would not open the existing database.
		if out := s.run(t, "rm .env; ! just migrate-site-b"); !strings.Contains(out, "POSTGRES_PASSWORD is not set") {
			t.Errorf("the recipe does not report the lost password: %s", out)
		}
	})
	s.reset(t)
	t.Run("the files and keys of a released version stay", s.released)
	s.reset(t)

	blocks := s.blocks(t, "One container per function")
	a := printedSite(t, "site-a", s.run(t, blocks[0]))
	b := printedSite(t, "site-b", s.run(t, blocks[1]))
	if out := s.documented(t, "Send an alert"); !strings.Contains(out, "TITLE") {
		t.Errorf("the documented commands do not list the alerts: %s", out)
	}
	b.raise(t, "at first").arrives(t, a)

	t.Run("a link that was cut delivers the alerts", func(t *testing.T) {
		server := s.container(t, "nats-b")
		s.run(t, "docker network disconnect "+project+"_between "+server)
		a.sees(t, "the link is not healthy", func(l federation.Link) bool { return l.Status != federation.Healthy })
		alert := b.raise(t, "while the link is cut")
		s.run(t, "docker network connect --alias nats-b "+project+"_between "+server)
		alert.arrives(t, a)
		a.sees(t, "the link is healthy", func(l federation.Link) bool { return l.Status == federation.Healthy })
	})

	t.Run("a killed function returns", func(t *testing.T) {
		sink := s.container(t, "alertsink")
		pid, err := strconv.Atoi(s.inspect(t, sink, "{{.State.Pid}}"))
		if err != nil {
			t.Fatal(err)
		}
		// "docker kill" would count as a stop by the user, after which Docker does not start the container again.
		if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
		b.raise(t, "after a function was killed").arrives(t, a)
		if n := s.inspect(t, sink, "{{.RestartCount}}"); n != "1" {
			t.Errorf("the container was restarted %s times, want 1", n)
		}
	})

	t.Run("an own function runs as in the example", func(t *testing.T) { s.ownFunction(t, a) })

	last := b.raise(t, "before the stop")
	last.arrives(t, a)
	s.documented(t, "Settings")
	a = printedSite(t, "site-a", s.documented(t, "Stop and start again"))
	last.arrives(t, a)
	checkSettings(t, a, b)

	t.Run("an upgrade replaces every process of site-a", func(t *testing.T) {
		old := strings.TrimSpace(s.run(t, "docker image inspect --format '{{.ID}}' auroramesh:"+project))
		final := "\nFROM scratch\n"
		s.write(t, "Dockerfile", strings.Replace(s.read(t, "Dockerfile"), final, final+"LABEL upgraded=true\n", 1))
		s.documented(t, "Upgrade")
		// Site-b keeps its version, like a site of a mesh that is upgraded later.
		if left := s.run(t, "docker ps --filter ancestor="+old+" --format '{{.Names}}' | grep -v -- -b-1 || true"); left != "" {
			t.Errorf("these containers still run the old image: %s", left)
		}
		last.arrives(t, a)
		b.raise(t, "after the upgrade").arrives(t, a)
	})

	t.Run("a pod is the primary of another pod", s.primaryPod)
	t.Run("a pod is the standby, and all sites renew", func(t *testing.T) { s.standbyPod(t, a, b) })

	t.Run("a site runs without federation and without the key of the authority", func(t *testing.T) {
		s.run(t, "rm sites/ca.key; echo FEDERATION_ENABLED=false >>.env; just stack-up")
		a.raise(t, "alone")
		if id := s.container(t, "alertsink"); id != "" {
			t.Errorf("the container %s receives alerts", id)
		}
	})
}

// ownFunction runs examples/deploy/compose.yaml next to site-a. Its image has only a shell in place of Python.
func (s *stack) ownFunction(t *testing.T, a site) {
	const own = project + "-owner"
	s.documented(t, "Add an own function")
	base := regexp.MustCompile(`nats:\S+-alpine`).FindString(s.read(t, "compose.yaml"))
	s.write(t, "examples/deploy/Dockerfile", "FROM "+base+"\nCOPY --from=auroramesh:"+project+" /auroramesh /\nUSER 65532\n"+
		`ENTRYPOINT ["/auroramesh", "functions", "run"]`+"\n")
	s.write(t, "examples/deploy/compose.yaml", strings.NewReplacer("runner:dev", own, "auroramesh_site-a", project+"_site-a").
		Replace(s.read(t, "examples/deploy/compose.yaml")))
	const compose = "cd examples/deploy; docker compose --project-name " + own
	s.run(t, "docker build --quiet --tag "+own+" examples/deploy; install -m 644 sites/site-a/functions/owner.json examples/deploy")
	defer s.run(t, compose+" down --timeout 1; docker image rm "+own)
	s.run(t, compose+" up --detach")
	s.run(t, `mkdir owner; printf '#!/bin/sh\necho {}\n' >owner/run
auroramesh functions release owner owner --to site-a --dir sites/site-a --api-key-file sites/site-a.api-key`)
	a.raise(t, "for an own function")
	plaintest.Eventually(t, "two replicas run, and one has answered", func() bool {
		all, err := a.client.Functions(t.Context())
		return err == nil && all.Items[0].Name == "owner" && all.Items[0].Replicas == 2 && all.Items[0].LastSuccessAt != nil
	})
	s.run(t, "auroramesh functions remove owner --yes --dir sites/site-a --api-key-file sites/site-a.api-key")
}

// small starts, uses, stops and starts again the sites of compose.small.yaml.
func (s *stack) small(t *testing.T) {
	blocks := s.blocks(t, "One container per site")
	out := s.run(t, blocks[0])
	a, b := printedSite(t, "site-a", out), printedSite(t, "site-b", out)
	if out := s.run(t, blocks[1]); !strings.Contains(out, "TITLE") {
		t.Errorf("the documented commands do not list the alerts: %s", out)
	}
	alert := b.raise(t, "before the stop")
	alert.arrives(t, a)
	s.documented(t, "Settings")
	s.run(t, blocks[2])
	a = printedSite(t, "site-a", s.run(t, blocks[0]))
	alert.arrives(t, a)
	checkSettings(t, a, b)
}

// released prepares the files and a key with the commands that version 0.2.0 documents, and runs a recipe with them.
func (s *stack) released(t *testing.T) {
	const flags = " --at /etc/auroramesh --store-dir /var/lib/nats --listen 0.0.0.0:4222"
	s.write(t, ".env", "POSTGRES_PASSWORD='a@b/c#d:e%f $g'\n")
	s.run(t, `auroramesh authority init --primary site-a --host nats`+flags+`
auroramesh authority enrol site-b --host nats-b --hub nats:7422`+flags+`
echo "AURORA_UID=$(id -u)" >>.env
echo "AURORA_GID=$(id -g)" >>.env
docker compose run --rm migrate
docker compose run --rm migrate api-key create --name ops --scope admin`)
	const list = "find .env sites -type f | sort | xargs sha256sum"
	before := s.run(t, list)
	if out := s.run(t, "just migrate"); !strings.Contains(out, "has API keys already") {
		t.Errorf("the recipe does not mention the existing key: %s", out)
	}
	if after := s.run(t, list); after != before {
		t.Errorf("the recipe changed the files from\n%s\nto\n%s", before, after)
	}
}

// checkSettings checks that the sites use the settings from the section "Settings" of docs/setup/containers.md.
func checkSettings(t *testing.T, a, b site) {
	t.Helper()
	b.raiseAs(t, "shared because of .env", federation.Medium).arrives(t, a)
	plaintest.Within(t, sitetest.Timeout, "only site-a has the name from .env", func() bool {
		top, err := b.client.Topology(t.Context())
		names := map[federation.SiteID]string{}
		for _, site := range top.Sites {
			names[site.ID] = site.Name
		}
		return err == nil && names["site-a"] == "Head office" && names["site-b"] == "Site B"
	})
}

// prepare copies the repository and builds the images and programs that the documentation expects. The test removes the
// containers, networks, volumes and the image of the project at its start and at its end.
func prepare(t *testing.T) *stack {
	t.Helper()
	s := &stack{dir: t.TempDir()}
	bin := filepath.Join(s.dir, "bin") // not part of the image: see .dockerignore
	s.env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "COMPOSE_PROJECT_NAME="+project,
		"AURORAMESH_VERSION="+project)
	here, err := filepath.Abs(root)
	if err != nil {
		t.Fatal(err)
	}
	s.run(t, "git -C '"+here+"' ls-files -z --cached --others --exclude-standard | "+
		"tar -C '"+here+"' --ignore-failed-read --null -T - -c | tar -x")
	s.doc = s.read(t, "docs/setup/containers.md")
	named := regexp.MustCompile(`(?m)^(?:  image: |FROM )((?:nats|postgres|golang):\S+)`)
	for _, m := range named.FindAllStringSubmatch(s.read(t, "compose.yaml")+s.read(t, "Dockerfile"), -1) {
		s.run(t, "'"+here+"/e2e/compose/images/build.sh' "+m[1])
	}
	if err := sitetest.Build(filepath.Join(bin, "auroramesh"), root, "./cmd/auroramesh"); err != nil {
		t.Fatal(err)
	}
	if _, err := exec.LookPath("just"); err != nil {
		s.run(t, "sh e2e/compose/images/just.sh bin")
	}
	remove := func() {
		s.reset(t)
		s.run(t, "docker image rm --no-prune auroramesh:"+project+" || true")
	}
	remove()
	t.Cleanup(remove)
	return s
}

// reset removes the containers, networks and volumes of the project, and the files that a new clone lacks.
func (s *stack) reset(t *testing.T) {
	t.Helper()
	const compose = "docker compose --project-name " + project // outside the clone, it finds them by their labels
	if t.Failed() {
		t.Log(s.run(t, "cd /; "+compose+" ps --all; "+compose+" logs --tail 5"))
	}
	// Docker 20.10 can miscount the endpoints of a network whose containers stop at the same time. It then cannot remove
	// the empty network until it restarts (moby/moby#43286). The next start uses that network again.
	const own = " --quiet --filter label=com.docker.compose.project=" + project
	out := s.run(t, "rm -rf sites .env; cd /; "+compose+" down --volumes --remove-orphans --timeout 1 2>&1 || echo FAILED")
	if strings.HasSuffix(out, "FAILED\n") && !strings.Contains(out, "has active endpoints") {
		t.Fatalf("the project was not removed: %s", out)
	}
	if left := s.run(t, "docker volume ls"+own+" | xargs -r docker volume rm >/dev/null; docker ps --all"+own); left != "" {
		t.Fatalf("these containers are left: %s", left)
	}
}

// run runs shell commands in the copy of the repository and returns their output. They must succeed.
func (s *stack) run(t *testing.T, script string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), limit) // t.Context ends before the cleanup
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-euo", "pipefail", "-c", script)
	cmd.Dir, cmd.Env = s.dir, s.env
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) } // the whole process group
	start := time.Now()
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s\n%v: %s", script, err, out)
	}
	t.Logf("%.1f s: %s", time.Since(start).Seconds(), script)
	return string(out)
}

// documented runs the commands below a heading of docs/setup/containers.md and returns their output.
func (s *stack) documented(t *testing.T, heading string) string {
	t.Helper()
	return s.run(t, strings.Join(s.blocks(t, heading), ""))
}

// blocks returns the blocks of commands below a heading of docs/setup/containers.md.
func (s *stack) blocks(t *testing.T, heading string) []string {
	t.Helper()
	_, section, _ := strings.Cut(s.doc, "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	var blocks []string
	for _, m := range regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(section, -1) {
		blocks = append(blocks, m[1])
	}
	if len(blocks) == 0 {
		t.Fatalf("docs/setup/containers.md has no commands below %q", heading)
	}
	return blocks
}

func (s *stack) read(t *testing.T, path string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(s.dir, path))
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func (s *stack) write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(s.dir, path), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// container returns the id of the container of a service.
func (s *stack) container(t *testing.T, service string) string {
	t.Helper()
	return strings.TrimSpace(s.run(t, "docker compose --profile site-b ps --quiet "+service))
}

// inspect returns a value from the description of a container.
func (s *stack) inspect(t *testing.T, container, format string) string {
	t.Helper()
	return strings.TrimSpace(s.run(t, "docker inspect --format '"+format+"' "+container))
}

// site is a site that runs in containers.
type site struct {
	id     string
	client *apiclient.Client
}

// printedSite returns a site with the address and the API key that a recipe has printed.
func printedSite(t *testing.T, id, printed string) site {
	t.Helper()
	m := regexp.MustCompile(`(?m)^` + id + `\n  Console and API: (\S+)\n  API key: (\S+)`).FindStringSubmatch(printed)
	if m == nil {
		t.Fatalf("the recipe did not print the address and the key of %s: %s", id, printed)
	}
	c, err := apiclient.New(m[1], apiclient.Timeout(10*time.Second), apiclient.APIKey(m[2]))
	if err != nil {
		t.Fatal(err)
	}
	return site{id, c}
}

// raised is an alert at the site that created it.
type raised struct {
	federation.Alert
	at site
}

// raise creates a critical alert.
func (s site) raise(t *testing.T, title string) raised {
	t.Helper()
	return s.raiseAs(t, title, federation.Critical)
}

// raiseAs creates an alert with a severity.
func (s site) raiseAs(t *testing.T, title string, severity federation.Severity) raised {
	t.Helper()
	alert, _, _, err := s.client.Raise(t.Context(),
		federation.NewAlert{Title: title, Severity: severity, Source: "test"})
	if err != nil {
		t.Fatalf("%s: raising %q: %v", s.id, title, err)
	}
	return raised{alert, s}
}

// arrives waits until a peer has the alert.
func (r raised) arrives(t *testing.T, peer site) {
	t.Helper()
	plaintest.Within(t, sitetest.Timeout, "the alert "+r.Title+" is at "+peer.id, func() bool {
		page, err := peer.client.Alerts(t.Context(), ask.AlertFilter{Source: "federation:" + r.at.id})
		return err == nil && slices.ContainsFunc(page.Items,
			func(a federation.Alert) bool { return a.Origin.AlertID == r.ID })
	})
}

// sees waits until the only link of a site meets a condition.
func (s site) sees(t *testing.T, what string, ok func(federation.Link) bool) {
	t.Helper()
	plaintest.Within(t, sitetest.Timeout, s.id+": "+what, func() bool {
		top, err := s.client.Topology(t.Context())
		return err == nil && len(top.Links) == 1 && ok(top.Links[0])
	})
}
