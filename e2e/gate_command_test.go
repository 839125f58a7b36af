package e2e_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/shared/access"
)

// separately runs the command and returns standard output and standard error separately.
func separately(t *testing.T, env []string, args ...string) (code int, out, errs string) {
	t.Helper()
	path := sitetest.Program(t)
	var stdout, stderr bytes.Buffer
	c := exec.CommandContext(t.Context(), path, args...)
	c.Env, c.Stdout, c.Stderr = append(append(os.Environ(), "NO_COLOR=1"), env...), &stdout, &stderr
	var exit *exec.ExitError
	if err := c.Run(); err != nil && !errors.As(err, &exit) {
		t.Fatal(err)
	}
	return c.ProcessState.ExitCode(), stdout.String(), stderr.String()
}

const gateHead = "PEER    DIRECTION  MIN SEVERITY  SOURCES  EXCEPT SOURCES  IOCS REMOVED  KNOWN\n"

func TestGatesSetCommandKeepsOtherFields(t *testing.T) {
	t.Parallel()
	at := []string{"AURORA_API=" + start(t, meshtest.Options{Sites: 1}).Sites[0].API}
	for _, c := range []struct {
		args        string
		code        int
		out, stderr string
	}{
		{
			"gates set site-b --min-severity critical", 0,
			gateHead + "site-b  outbound   critical *    all      -               -             not yet\n", "",
		},
		{
			"gates set site-b --min-severity low --dry-run", 0,
			"Newest alerts compared: 0. The present gate admits 0, and the new one 0. Nothing was changed.\n", "",
		},
		{
			"gates set site-b --strip-iocs ip", 0,
			gateHead + "site-b  outbound   critical *    all      -               ip *          not yet\n", "",
		},
		{"gates set site-b --strip-iocs=", 0, gateHead + "site-b  outbound   critical *    all      -               -             not yet\n",
			"This removes restrictions from the outbound gate of site-b:\n  --strip-iocs ip\n"},
		{
			"gates set site-b", 2, "",
			"auroramesh: no field to change: use --min-severity, --sources, --except-sources or --strip-iocs\n",
		},
		{
			"gates set site-b --min-severity hgh", 2, "",
			"auroramesh: the gate is not valid: invalid min_severity \"hgh\": use critical, high, medium, low or info\n",
		},
		{"gates reset site-b", 0, gateHead + "site-b  outbound   high          all      -               -             not yet\n",
			"This removes restrictions from the outbound gate of site-b:\n  --min-severity critical (becomes high)\n"},
	} {
		if code, out, stderr := separately(t, at, strings.Fields(c.args)...); code != c.code || out != c.out ||
			stderr != c.stderr {
			t.Errorf("%s ended with %d\n%s%s", c.args, code, out, stderr)
		}
	}
}

func TestSharingGateCommandListsRemovedRestrictions(t *testing.T) {
	t.Parallel()
	at := []string{"AURORA_API=" + start(t, meshtest.Options{Sites: 1}).Sites[0].API}
	const whole = "sharing gate site-b --min-severity critical --sources edr,ids --except-sources honeypot --strip-iocs ip,domain"
	const unknown = `Warning: "edr" matches no sensor that this site knows.
Warning: "ids" matches no sensor that this site knows.
Warning: "honeypot" matches no sensor that this site knows.
`
	if code, _, stderr := separately(t, at, strings.Fields(whole)...); code != 0 || stderr != unknown {
		t.Errorf("a gate without earlier restrictions ended with %d: %s", code, stderr)
	}
	code, out, stderr := separately(t, at, "sharing", "gate", "site-b", "--strip-iocs", "ip")
	want := `This removes restrictions from the outbound gate of site-b:
  --min-severity critical (becomes high)
  --sources edr,ids (becomes all)
  --except-sources honeypot
  --strip-iocs domain
To change only the fields that you name, use "auroramesh gates set".
`
	if code != 0 || out != gateHead+"site-b  outbound   high          all      -               ip *          not yet\n" ||
		stderr != want {
		t.Errorf("ended with %d\n%s%s", code, out, stderr)
	}
	if code, shown, stderr := separately(t, at, "sharing", "gate", "site-b"); code != 0 || shown != out || stderr != "" {
		t.Errorf("without flags it ended with %d\n%s%s", code, shown, stderr)
	}
}

// A key that may change gates need not have the scope to read them.
func TestSharingGateCommandWorksWithoutReadScope(t *testing.T) {
	t.Parallel()
	m := start(t, meshtest.Options{Sites: 1, Settings: []string{"HTTP_AUTH=required"}})
	_, made, stderr := separately(t, m.Sites[0].Env, "api-key", "create", "--name", "sharing", "--scope", "sharing:write", "--json")
	var key access.MadeKey
	if err := json.Unmarshal([]byte(made), &key); err != nil {
		t.Fatalf("creating a key: %v: %s", err, stderr)
	}
	at := []string{"AURORA_API=" + m.Sites[0].API, "AURORAMESH_API_KEY=" + key.Secret}
	code, out, stderr := separately(t, at, "sharing", "gate", "site-b", "--min-severity", "critical")
	if code != 0 || !strings.Contains(out, "critical *") ||
		!strings.Contains(stderr, "The restrictions that this removes are not known") ||
		!strings.Contains(stderr, "sites:read") {
		t.Errorf("ended with %d\n%s%s", code, out, stderr)
	}
}
