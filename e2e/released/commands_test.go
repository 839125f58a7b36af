package released_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
)

// program runs the command of one version in an environment of its own, so that neither the settings nor a demo of the
// user change the result.
type program struct {
	binary string
	dir    string // the working directory, and where caches and other files go
	env    []string
}

func newProgram(t *testing.T, binary string, env ...string) program {
	t.Helper()
	dir := t.TempDir()
	return program{binary, dir, append([]string{"NO_COLOR=1", "HOME=" + dir, "XDG_CACHE_HOME=" + dir}, env...)}
}

// command returns the command with arguments, ready to start. It does not outlive the test.
func (p program) command(t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), p.binary, args...)
	cmd.Dir, cmd.Env = p.dir, p.env
	return cmd
}

// run runs the command and returns its output and exit code.
func (p program) run(t *testing.T, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	cmd := p.command(t, args...)
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	var exit *exec.ExitError
	if err := cmd.Run(); err != nil && !errors.As(err, &exit) {
		t.Errorf("running %q: %v", args, err)
		return "", "", -1
	}
	return out.String(), errs.String(), cmd.ProcessState.ExitCode()
}

var (
	// commandLine matches a command in the list of a help text.
	commandLine = regexp.MustCompile(`(?m)^  ([a-z][a-z -]*?)(?:  .*)?$`)
	// flagLine matches a flag in a help text, with its short form and the sign of a value.
	flagLine = regexp.MustCompile(`(?m)^ +(?:-([a-zA-Z]), )?(--[a-z][a-z0-9-]*)(=?)`)
	// argument matches a positional argument or required flag in the usage line of a help text.
	argument = regexp.MustCompile(`(\[)?<[^>]+>( \.\.\.)?\]?|(--[a-z0-9-]+)=`)
	// variable matches the name of an environment variable that a flag reads.
	variable = regexp.MustCompile(`\bAURORA[A-Z_]*\b`)
)

// addCommands adds the commands of the expected contract to a contract, with their arguments, flags and variables, as
// their help texts describe them. Expected flags that the help texts hide, because they are aliases, are added too. If
// nothing is expected, addCommands adds all commands that the help lists.
func (c contract) addCommands(t *testing.T, p program, expected contract) {
	t.Helper()
	wanted := expected[sectionCommands]
	if expected == nil {
		wanted = listCommands(t, p, "")
	}
	each(wanted, func(name string) {
		if wanted[name] != "command" {
			return
		}
		words := strings.Fields(name)
		help, _, code := p.run(t, append(words, "--help")...)
		if code != 0 {
			return
		}
		found := describe(name, help)
		for flag, form := range wanted {
			if _, listed := found[flag]; listed || !strings.HasPrefix(flag, name+" --") || owner(flag) != name {
				continue
			}
			_, message, _ := p.run(t, append(words, strings.TrimPrefix(flag, name+" "), "--help")...)
			if !strings.Contains(message, "unknown flag") {
				found[flag] = form
			}
		}
		c.addAll(sectionCommands, found)
	})
}

// listCommands returns the contract of the commands below parent that have no subcommands, or else of parent itself.
func listCommands(t *testing.T, p program, parent string) map[string]string {
	t.Helper()
	help, _, _ := p.run(t, append(strings.Fields(parent), "--help")...)
	if parent == "" && strings.Contains(help, "help --all") {
		help, _, _ = p.run(t, "help", "--all")
	}
	_, list, _ := strings.Cut(help, "\nFlags:\n")
	found := map[string]string{}
	for _, m := range commandLine.FindAllStringSubmatch(list, -1) {
		maps.Copy(found, listCommands(t, p, m[1]))
	}
	if len(found) == 0 {
		found[parent] = "command"
	}
	return found
}

// each calls do for every key of a map, several at once.
func each[K comparable, V any](all map[K]V, do func(K)) {
	var calls sync.WaitGroup
	free := make(chan struct{}, 4)
	for key := range all {
		free <- struct{}{}
		calls.Go(func() {
			defer func() { <-free }()
			do(key)
		})
	}
	calls.Wait()
}

// describe returns the contract of one command from its help text.
func describe(name, help string) map[string]string {
	found := map[string]string{name: "command"}
	usage, rest, _ := strings.Cut(help, "\n\n")
	usage = strings.Replace(usage, " <command>", "", 1) // the place of a subcommand
	_, flags, _ := strings.Cut(rest, "\nFlags:\n")
	for _, m := range flagLine.FindAllStringSubmatch(flags, -1) {
		if m[2] == "--help" || m[2] == "--version" {
			continue // every command has them
		}
		form := "switch"
		if m[3] != "" {
			form = "value"
		}
		found[name+" "+m[2]] = form
		if m[1] != "" {
			found[name+" -"+m[1]] = form
		}
	}
	for _, v := range variable.FindAllString(flags, -1) {
		found[name+" $"+v] = "variable"
	}
	position := 0
	for _, m := range argument.FindAllStringSubmatch(strings.Join(strings.Fields(usage), " "), -1) {
		if m[3] != "" {
			found[name+" "+m[3]] += ", required"
			continue
		}
		position++
		form := "value"
		if m[2] != "" {
			form += ", repeated"
		}
		if m[1] == "" {
			form += ", required"
		}
		found[fmt.Sprintf("%s <%d>", name, position)] = form
	}
	return found
}

// addSettings adds all settings with their defaults to a contract.
func (c contract) addSettings(t *testing.T, p program) {
	t.Helper()
	out, message, _ := p.run(t, "config", "show", "--json")
	var all []struct{ Name, Value string }
	if err := json.Unmarshal([]byte(out), &all); err != nil {
		t.Errorf("the settings cannot be read: %v: %s", err, message)
	}
	for _, s := range all {
		c.add(sectionSettings, s.Name, s.Value)
	}
}

// addLimitsOfSettings adds to a contract whether the settings in testdata are accepted. They have values at the
// limits of what the newest release accepts.
func (c contract) addLimitsOfSettings(t *testing.T, p program) {
	t.Helper()
	files, err := filepath.Glob("testdata/settings/*.env")
	if err != nil || len(files) == 0 {
		t.Errorf("no files with settings: %v", err)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Error(err)
		}
		with := p
		with.env = append(slices.Clip(p.env), strings.Split(strings.TrimSpace(string(text)), "\n")...)
		_, message, code := with.run(t, "config", "show")
		if code != 0 {
			t.Logf("%s: %s", file, message)
		}
		c.add(sectionExitCodes, "settings of "+filepath.Base(file), strconv.Itoa(code))
	}
}

// problems are the HTTP status codes with the kinds of error that the API reports with them.
var problems = map[int]string{
	http.StatusBadRequest:            "malformed",
	http.StatusUnauthorized:          "unauthorized",
	http.StatusForbidden:             "forbidden",
	http.StatusNotFound:              "not_found",
	http.StatusMethodNotAllowed:      "not_allowed",
	http.StatusConflict:              "conflict",
	http.StatusRequestEntityTooLarge: "too_large",
	http.StatusUnsupportedMediaType:  "unsupported",
	http.StatusUnprocessableEntity:   "invalid",
	http.StatusTooManyRequests:       "too_many",
	http.StatusInternalServerError:   "internal",
	http.StatusServiceUnavailable:    "unavailable",
	http.StatusGatewayTimeout:        "timeout",
}

// failures returns commands that end with each exit code, by the reason for it. closed is an address at which nothing
// listens.
func failures(closed string) map[string][]string {
	return map[string][]string{
		"help":                         {"--help"},
		"version":                      {"--version"},
		"success":                      {"config", "show"},
		"unknown command":              {"unknown"},
		"unknown flag":                 {"sites", "--unknown"},
		"flag value that is not valid": {"alerts", "--severity", "loud"},
		"file that does not exist":     {"ingest", "none.json"},
		"no site answers":              {"sites"},
		"no process answers a probe":   {"probe", "http://" + closed},
		"no demo runs":                 {"line", "list"},
		"no database":                  {"api-key", "list"},
		"a check of the doctor failed": {"doctor"},
		"no directory of an authority": {"authority", "list"},
		"function that does not exist": {"run", "unknown"},
	}
}

// addExitCodes adds the exit code for each kind of error to a contract. closed is an address at which nothing listens.
func (c contract) addExitCodes(t *testing.T, p program, closed string) {
	t.Helper()
	commands := failures(closed)
	each(commands, func(kind string) {
		_, message, code := p.run(t, commands[kind]...)
		c.add(sectionExitCodes, kind, strconv.Itoa(code))
		if code != 0 && message == "" {
			t.Errorf("%q fails without a message", commands[kind])
		}
	})
	each(problems, func(status int) {
		site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(status)
			fmt.Fprintf(w, `{"status": %d, "code": %q, "title": "test"}`, status, problems[status])
		}))
		defer site.Close()
		_, _, code := p.run(t, "sites", "--api-base", site.URL)
		c.add(sectionExitCodes, fmt.Sprintf("the site answers %d %s", status, problems[status]), strconv.Itoa(code))
	})
	c.add(sectionExitCodes, "interrupt", strconv.Itoa(interrupted(t, p)))
}

// interrupted returns the exit code of a command that is interrupted while it waits for a site.
func interrupted(t *testing.T, p program) int {
	t.Helper()
	asked, answer := make(chan struct{}, 1), make(chan struct{})
	site := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		asked <- struct{}{}
		<-answer
	}))
	defer site.Close()
	defer close(answer)
	cmd := p.command(t, "sites", "--api-base", site.URL)
	if err := cmd.Start(); err != nil {
		t.Error(err)
		return -1
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	var exit *exec.ExitError
	select {
	case <-asked:
		if err := cmd.Process.Signal(os.Interrupt); err != nil {
			t.Error(err)
		}
		if err := <-ended; err != nil && !errors.As(err, &exit) {
			t.Error(err)
		}
	case err := <-ended:
		t.Errorf("the command ended before it asked the site: %v", err)
	}
	return cmd.ProcessState.ExitCode()
}

// addOutputsOffline adds the JSON output of the commands that need no running site to a contract. closed is an address
// at which nothing listens.
func (c contract) addOutputsOffline(t *testing.T, p program, closed string) {
	t.Helper()
	p.env = append(p.env, "DATABASE_URL=sqlite:site.db")
	must := func(args ...string) {
		if _, message, code := p.run(t, args...); code != 0 {
			t.Errorf("%q ended with %d: %s", args, code, message)
		}
	}
	add := func(name string, args ...string) string {
		command := strings.Fields(strings.TrimSuffix(name, " CHANGED"))
		out, message, code := p.run(t, slices.Concat(command, args, []string{"--json"})...)
		found := outputOf(name, out)
		if len(found) == 0 {
			t.Errorf("%s prints no JSON: %s%s", name, out, message)
		}
		c.addAll(sectionOutput, found)
		c.add(sectionExitCodes, name, strconv.Itoa(code))
		return out
	}
	must("migrate")
	must("authority", "init", "--primary", "site-a", "--listen", closed)
	must("authority", "enrol", "site-b")
	must("api-key", "create", "--name", "test", "--scope", "admin", "--expires", "1d")
	add("audit")
	add("audit list")
	add("audit verify")
	add("audit verify CHANGED", "--noted", "1:"+strings.Repeat("0", 64))
	add("config show")
	add("config reference")
	add("authority list")
	add("identity create", "--dir", "identity")
	add("identity show", "--dir", "identity")
	must("context", "add", "berlin", "--url", "http://"+closed)
	add("context list")
	var key item
	if err := json.Unmarshal([]byte(add("api-key create", "--name", "other", "--scope", "admin", "--expires", "1d")), &key); err != nil {
		t.Error(err)
	}
	add("api-key list")
	add("api-key revoke", fmt.Sprint(key.ID), "--yes")
	out, _, _ := p.run(t, "authority", "list", "-o", "json") // the help mentions this flag under --json
	c.addAll(sectionOutput, outputOf("authority list -o json", out))
}
