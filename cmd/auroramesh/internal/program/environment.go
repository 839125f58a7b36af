package program

import (
	"fmt"
	"io"
	"slices"
	"strings"
)

// variables lists the known variables that begin with AURORAMESH_. A name that ends with _ stands for all variables
// with this prefix.
var variables = []string{
	"AURORAMESH_API_BASE", "AURORAMESH_API_KEY", "AURORAMESH_API_KEY_FILE", "AURORAMESH_AS", "AURORAMESH_COMPLETION",
	"AURORAMESH_CONTEXT", "AURORAMESH_CONTROL", "AURORAMESH_DIR", "AURORAMESH_IMPORT_PASSWORD",
	"AURORAMESH_IMPORT_HEADER", "AURORAMESH_IMPORT_TOKEN",
	"AURORAMESH_FUNCTION_CREDS", "AURORAMESH_FUNCTION_NAME", "AURORAMESH_FUNCTION_SITE", "AURORAMESH_FUNCTION_URL",
	"AURORAMESH_FUNCTION_VERSION", "AURORAMESH_FUNCTION_RUNNER",
	"AURORAMESH_VERSION", // in compose.yaml
	// Kubernetes sets these for a service with the name auroramesh.
	"AURORAMESH_SERVICE_", "AURORAMESH_PORT", "AURORAMESH_PORT_",
	// The tests of this repository use these.
	"AURORAMESH_CLUSTER_NODE", "AURORAMESH_COMPOSE", "AURORAMESH_CONSOLE_LOAD", "AURORAMESH_DEPLOYED",
	"AURORAMESH_FAULTS", "AURORAMESH_FAULTS_", "AURORAMESH_LONG", "AURORAMESH_MONITORING", "AURORAMESH_PACKAGES",
	"AURORAMESH_RELEASED", "AURORAMESH_SCREENSHOTS", "AURORAMESH_TEST_", "AURORAMESH_TIMING",
}

// WarnUnknownVariables writes a warning for each unknown variable in environ that begins with AURORAMESH_. Otherwise, a
// misspelled address would silently select the default site.
func WarnUnknownVariables(w io.Writer, environ []string) {
	for _, v := range environ {
		name, _, _ := strings.Cut(v, "=")
		known := func(k string) bool { return name == k || strings.HasSuffix(k, "_") && strings.HasPrefix(name, k) }
		if strings.HasPrefix(name, "AURORAMESH_") && !slices.ContainsFunc(variables, known) {
			fmt.Fprintf(w, "auroramesh: warning: unknown variable %s: use AURORAMESH_API_BASE, AURORAMESH_API_KEY or AURORAMESH_API_KEY_FILE\n", name)
		}
	}
}
