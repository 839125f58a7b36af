//go:build linux

package compose_test

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/auroramesh/auroramesh/internal/testkit/plaintest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/internal/testkit/testprogram"
	"github.com/auroramesh/auroramesh/shared/apiclient"
)

// podSpec contains the parts of a pod that Docker can apply.
type podSpec struct {
	Grace    int `yaml:"terminationGracePeriodSeconds"`
	Security struct {
		User    int `yaml:"runAsUser"`
		Group   int `yaml:"runAsGroup"`
		FSGroup int `yaml:"fsGroup"`
	} `yaml:"securityContext"`
	Init       []containerSpec `yaml:"initContainers"`
	Containers []containerSpec
	Volumes    []struct {
		Name     string
		EmptyDir *struct{} `yaml:"emptyDir"`
		Secret   *struct {
			Mode     os.FileMode `yaml:"defaultMode"`
			Optional bool
		}
	}
}

type containerSpec struct {
	Args      []string
	Resources struct{ Limits struct{ Memory string } }
	Security  struct {
		MayEscalate  bool `yaml:"allowPrivilegeEscalation"`
		ReadOnly     bool `yaml:"readOnlyRootFilesystem"`
		Capabilities struct{ Drop []string }
	} `yaml:"securityContext"`
	Mounts []struct {
		Name     string
		Path     string `yaml:"mountPath"`
		ReadOnly bool   `yaml:"readOnly"`
	} `yaml:"volumeMounts"`
	Ports []struct {
		Name   string
		Number int `yaml:"containerPort"`
	}
	Startup   probeSpec `yaml:"startupProbe"`
	Liveness  probeSpec `yaml:"livenessProbe"`
	Readiness probeSpec `yaml:"readinessProbe"`
}

type probeSpec struct {
	Get struct{ Path, Port string } `yaml:"httpGet"`
}

// pod runs a site of infra/kubernetes/small in Docker, in the network between the sites of compose.yaml.
type pod struct {
	site
	stack   *stack
	spec    podSpec
	env     map[string]string
	host    string // name of the container, at which the other sites reach it
	volumes string // directory with one directory per volume
	token   string // content of the secret; empty if the secret does not exist
	apiKey  string
}

// newPod reads the manifests of an overlay, and creates the persistent volume.
func (s *stack) newPod(t *testing.T, overlay string) *pod {
	t.Helper()
	p := &pod{stack: s, host: project + "-" + overlay, volumes: t.TempDir()}
	manifests := s.run(t, testprogram.Find(t, "kustomize")+" build infra/kubernetes/small/"+overlay)
	for text := range strings.SplitSeq(manifests, "\n---\n") {
		var m struct {
			Kind string
			Data map[string]string
			Spec struct {
				Template struct{ Spec podSpec }
				Claims   []struct{ Metadata struct{ Name string } } `yaml:"volumeClaimTemplates"`
			}
		}
		if err := yaml.Load([]byte(text), &m); err != nil {
			t.Fatal(err)
		}
		switch m.Kind {
		case "ConfigMap":
			p.env, p.id = m.Data, m.Data["FEDERATION_SITE_ID"]
		case "StatefulSet":
			p.spec = m.Spec.Template.Spec
			p.createVolume(t, m.Spec.Claims[0].Metadata.Name)
		}
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(s.run(t, "docker logs --tail 30 "+p.host+" || true"))
		}
		s.run(t, "docker rm --force "+p.host)
	})
	return p
}

// createVolume creates an empty volume with the owner and the mode that the kubelet sets, and returns its path.
func (p *pod) createVolume(t *testing.T, name string) string {
	t.Helper()
	dir := filepath.Join(p.volumes, name)
	err := errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o700), os.Chown(dir, 0, p.spec.Security.FSGroup),
		os.Chmod(dir, 0o775|os.ModeSetgid))
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// resetVolumes creates the volumes that last only as long as one pod.
func (p *pod) resetVolumes(t *testing.T) {
	t.Helper()
	for _, v := range p.spec.Volumes {
		switch dir := p.createVolume(t, v.Name); {
		case v.EmptyDir != nil:
		case p.token != "":
			if err := os.WriteFile(filepath.Join(dir, "token"), []byte(p.token), v.Secret.Mode); err != nil {
				t.Fatal(err)
			}
		case !v.Secret.Optional:
			t.Fatalf("the pod does not start without the secret of the volume %s", v.Name)
		}
	}
}

// dockerRun returns the command that runs a container of the pod.
func (p *pod) dockerRun(flags string, c containerSpec) string {
	var b strings.Builder
	user := p.spec.Security
	fmt.Fprintf(&b, "docker run %s --network %s_between --stop-timeout %d", flags, project, p.spec.Grace)
	fmt.Fprintf(&b, " --user %d:%d --group-add %d", user.User, user.Group, user.FSGroup)
	fmt.Fprintf(&b, " --memory %[1]sB --memory-swap %[1]sB", c.Resources.Limits.Memory)
	fmt.Fprintf(&b, " --read-only=%t --security-opt no-new-privileges=%t", c.Security.ReadOnly, !c.Security.MayEscalate)
	for _, capability := range c.Security.Capabilities.Drop {
		fmt.Fprintf(&b, " --cap-drop %s", capability)
	}
	for name, value := range p.env {
		fmt.Fprintf(&b, " --env '%s=%s'", name, value)
	}
	for _, m := range c.Mounts {
		fmt.Fprintf(&b, ` --mount 'type=bind,"src=%s/%s",dst=%s,readonly=%t'`, p.volumes, m.Name, m.Path, m.ReadOnly)
	}
	for _, port := range c.Ports {
		fmt.Fprintf(&b, " --publish 127.0.0.1::%d", port.Number)
	}
	return b.String() + " auroramesh:" + project + " " + strings.Join(c.Args, " ")
}

// start replaces the pod with a new one, and waits until its probes succeed.
func (p *pod) start(t *testing.T) {
	t.Helper()
	p.stack.run(t, "docker stop "+p.host+" || true; docker rm --force "+p.host)
	p.resetVolumes(t)
	for _, c := range p.spec.Init {
		p.stack.run(t, p.dockerRun("--rm", c))
	}
	c := p.spec.Containers[0]
	p.stack.run(t, p.dockerRun("--detach --name "+p.host, c))
	urls := map[string]string{}
	for _, port := range c.Ports {
		urls[port.Name] = "http://" + strings.TrimSpace(p.stack.run(t, fmt.Sprintf("docker port %s %d", p.host, port.Number)))
	}
	client := http.Client{Timeout: 10 * time.Second}
	for _, probe := range []probeSpec{c.Startup, c.Liveness, c.Readiness} {
		plaintest.Within(t, sitetest.Timeout, p.id+" answers at "+probe.Get.Path, func() bool {
			resp, err := client.Get(urls[probe.Get.Port] + probe.Get.Path)
			if err != nil {
				return false
			}
			defer resp.Body.Close()
			return resp.StatusCode == http.StatusOK
		})
	}
	if p.apiKey == "" {
		out := p.exec(t, "api-key create --name ops --scope admin")
		p.apiKey = regexp.MustCompile(`Key: +(\S+)`).FindStringSubmatch(out)[1]
	}
	var err error
	p.client, err = apiclient.New(urls["http"], apiclient.Timeout(10*time.Second), apiclient.APIKey(p.apiKey))
	if err != nil {
		t.Fatal(err)
	}
}

// exec runs auroramesh in the pod and returns its output.
func (p *pod) exec(t *testing.T, args string) string {
	t.Helper()
	return p.stack.run(t, "docker exec --interactive "+p.host+" /auroramesh "+args)
}

// file returns the path on this machine of a file in the directory of the site.
func (p *pod) file(name string) string { return filepath.Join(p.volumes, "data", "site", name) }
