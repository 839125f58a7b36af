package deploy_test

import (
	"regexp"
	"strings"
	"testing"
)

// Functions connect to the NATS server by a name that must be in its certificate. No two sites may have the same name
// there, so it contains the namespace.
func TestKubernetesManualCreatesCertificatesForServiceNames(t *testing.T) {
	manual := read(t, "docs/setup/kubernetes.md")
	for _, site := range []string{"site-a", "site-b"} {
		overlay := read(t, "infra/kubernetes/"+site+"/kustomization.yaml")
		host := regexp.MustCompile(`NATS_URL=tls://(\S+):4222`).FindStringSubmatch(overlay)
		if len(host) < 2 || host[1] != "nats."+site || !strings.Contains(overlay, "\nnamespace: "+site+"\n") {
			t.Errorf("the functions of %s connect to %v, which is not the service nats in their namespace", site, host)
			continue
		}
		if !regexp.MustCompile(`auroramesh authority (init|enrol) .*` + site + ` .*--host ` + regexp.QuoteMeta(host[1]) + ` `).MatchString(manual) {
			t.Errorf("docs/setup/kubernetes.md creates no certificate of %s for the name %s", site, host[1])
		}
	}
}
