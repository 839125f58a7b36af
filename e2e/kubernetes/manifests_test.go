// Package kubernetes_test checks the Kubernetes manifests against the types of Kubernetes and the Prometheus Operator. It
// needs no cluster. The package is a module of its own, so that these types are no dependencies of the product.
package kubernetes_test

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	monitoring "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
	networking "k8s.io/api/networking/v1"
	policy "k8s.io/api/policy/v1"
	"sigs.k8s.io/kustomize/api/krusty"
	"sigs.k8s.io/kustomize/kyaml/filesys"
	"sigs.k8s.io/yaml"
)

// kinds contains the type of each kind of manifest. KEDA has no types that build with this version of Kubernetes.
var kinds = map[string]reflect.Type{
	"v1 ConfigMap":                            reflect.TypeFor[core.ConfigMap](),
	"v1 Service":                              reflect.TypeFor[core.Service](),
	"apps/v1 Deployment":                      reflect.TypeFor[apps.Deployment](),
	"apps/v1 StatefulSet":                     reflect.TypeFor[apps.StatefulSet](),
	"networking.k8s.io/v1 NetworkPolicy":      reflect.TypeFor[networking.NetworkPolicy](),
	"policy/v1 PodDisruptionBudget":           reflect.TypeFor[policy.PodDisruptionBudget](),
	"monitoring.coreos.com/v1 PodMonitor":     reflect.TypeFor[monitoring.PodMonitor](),
	"monitoring.coreos.com/v1 PrometheusRule": reflect.TypeFor[monitoring.PrometheusRule](),
	"keda.sh/v1alpha1 ScaledObject":           nil,
}

// build returns the manifests of a kustomization by kind and name.
func build(t *testing.T, dir string) map[string]any {
	t.Helper()
	resources, err := krusty.MakeKustomizer(krusty.MakeDefaultOptions()).Run(filesys.MakeFsOnDisk(), "../../"+dir)
	if err != nil {
		t.Fatal(err)
	}
	all := map[string]any{}
	for _, r := range resources.Resources() {
		text, err := r.AsYAML()
		if err != nil {
			t.Fatal(err)
		}
		kind := strings.TrimSpace(r.GetApiVersion() + " " + r.GetKind())
		of, known := kinds[kind]
		if !known {
			t.Errorf("%s has the unknown kind %s", dir, kind)
			continue
		}
		if of == nil {
			of = reflect.TypeFor[map[string]any]()
		}
		object := reflect.New(of)
		if err := yaml.UnmarshalStrict(text, object.Interface()); err != nil {
			t.Errorf("%s: %s %s: %v", dir, kind, r.GetName(), err)
		}
		all[r.GetKind()+" "+r.GetName()] = object.Elem().Interface()
	}
	return all
}

func TestManifestsOfSitesAreValid(t *testing.T) {
	for _, site := range []string{"site-a", "site-b"} {
		t.Run(site, func(t *testing.T) {
			all := build(t, "infra/kubernetes/"+site)
			for name, object := range all {
				d, ok := object.(apps.Deployment)
				if !ok {
					continue
				}
				if got := d.Spec.Template.Labels["app.kubernetes.io/instance"]; got != site {
					t.Errorf("the pods of %s have the instance %q, which is the label \"site\" in Prometheus", name, got)
				}
				if got := d.Spec.Selector.MatchLabels["app.kubernetes.io/instance"]; got != "" {
					t.Errorf("the selector of %s contains the instance %q: selectors of running deployments cannot change", name, got)
				}
				if scaled := d.Name == "alertsink"; scaled != (d.Spec.Replicas == nil) {
					t.Errorf("%s has the replicas %v: only KEDA may set those of alertsink", name, d.Spec.Replicas)
				}
			}
			gateway := all["Deployment gateway"].(apps.Deployment).Spec.Template.Spec
			if l := gateway.Containers[0].Lifecycle; l == nil || l.PreStop == nil || l.PreStop.Sleep == nil ||
				*gateway.TerminationGracePeriodSeconds <= l.PreStop.Sleep.Seconds+10 {
				t.Errorf("the gateway must wait for the Ingress, and then have 10 s for running calls: %v", l)
			}
			scaler, ok := all["ScaledObject alertsink"].(map[string]any)
			if !ok {
				t.Fatal("alertsink is not scaled")
			}
			if text, err := yaml.Marshal(scaler); err != nil || !strings.Contains(string(text), `site="`+site+`"`) {
				t.Errorf("the lag of other sites scales alertsink too: %v\n%s", err, text)
			}
		})
	}
}

func TestManifestsOfSitesInOnePodAreValid(t *testing.T) {
	for _, role := range []string{"primary", "standby", "secondary"} {
		t.Run(role, func(t *testing.T) {
			all := build(t, "infra/kubernetes/small/"+role)
			set := all["StatefulSet auroramesh"].(apps.StatefulSet)
			pod := set.Spec.Template
			if joins := len(pod.Spec.InitContainers) > 0; joins != (role != "primary") {
				t.Errorf("the pod joins a mesh: %t", joins)
			}
			if _, isHub := all["Service leafnodes"]; isHub != (role != "secondary") {
				t.Errorf("other sites can connect: %t", isHub)
			}
			for _, c := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
				id := all["ConfigMap "+c.EnvFrom[0].ConfigMapRef.Name].(core.ConfigMap).Data["FEDERATION_SITE_ID"]
				if id != set.Namespace || id != pod.Labels["app.kubernetes.io/instance"] {
					t.Errorf("%s runs the site %q in the namespace %s with the labels %v", c.Name, id, set.Namespace, pod.Labels)
				}
				if !strings.Contains(c.Image, "/") {
					t.Errorf("%s has the image %s without a registry", c.Name, c.Image)
				}
			}
			for _, object := range all {
				if service, ok := object.(core.Service); ok {
					checkService(t, service, pod)
				}
			}
		})
	}
}

// checkService checks that a service leads to the ports of a pod.
func checkService(t *testing.T, service core.Service, pod core.PodTemplateSpec) {
	t.Helper()
	for label, value := range service.Spec.Selector {
		if pod.Labels[label] != value {
			t.Errorf("the service %s selects %s=%s, which the pod lacks", service.Name, label, value)
		}
	}
	for _, port := range service.Spec.Ports {
		isTarget := func(p core.ContainerPort) bool { return p.Name == port.TargetPort.StrVal }
		if !slices.ContainsFunc(pod.Spec.Containers[0].Ports, isTarget) {
			t.Errorf("the service %s uses the port %s, which the pod lacks", service.Name, port.TargetPort.StrVal)
		}
	}
}

func TestManifestsOfMonitoringAreValid(t *testing.T) {
	all := build(t, "infra/prometheus/kubernetes")
	rules, ok := all["PrometheusRule auroramesh"].(monitoring.PrometheusRule)
	if !ok || len(rules.Spec.Groups) == 0 || len(rules.Spec.Groups[0].Rules) == 0 {
		t.Errorf("the rules are %+v", rules.Spec)
	}
	monitor, ok := all["PodMonitor auroramesh"].(monitoring.PodMonitor)
	if !ok {
		t.Error("the functions are not scraped")
	}
	if rules.Labels["release"] == "" || monitor.Labels["release"] == "" {
		t.Error("kube-prometheus-stack ignores rules and monitors without the label release")
	}
	if _, ok := monitor.Spec.Selector.MatchLabels["release"]; ok {
		t.Error("the monitor selects the label release, which no pod has")
	}
	if _, ok := all["ConfigMap auroramesh-dashboard-mesh"]; !ok {
		t.Error("the dashboard of the mesh is missing")
	}
}
