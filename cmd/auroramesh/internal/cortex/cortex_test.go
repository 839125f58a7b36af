package cortex

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

const definition = `{"name":"Rep","command":"Rep/rep.py","dataTypeList":["ip","fqdn"],
	"config":{"service":"query","check_tlp":true,"max_tlp":1},
	"configurationItems":[{"name":"key","required":true},{"name":"days","required":true,"defaultValue":30}]}`

func read(t *testing.T, definition, config string) (Definition, error) {
	t.Helper()
	dir := t.TempDir()
	for name, content := range map[string]string{"Rep.json": definition, "config.json": config, "rep.py": ""} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return Read(filepath.Join(dir, "Rep.json"), filepath.Join(dir, "config.json"))
}

// fake is an analyzer whose answer depends on the value.
type fake struct {
	*testing.T
	analyzer *Analyzer
	mu       sync.Mutex
	inputs   []string
}

func newFake(t *testing.T) *fake {
	d, err := read(t, definition, `{"key":"k","max_tlp":2}`)
	if err != nil {
		t.Fatal(err)
	}
	f := &fake{T: t}
	f.analyzer = New(d, func(_ context.Context, input []byte, _ int, _ ...string) ([]byte, error) {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.inputs = append(f.inputs, string(input))
		full := `{"n":12}`
		switch text := string(input); {
		case strings.Contains(text, "fails"):
			return []byte(`{"success":false,"errorMessage":"quota"}`), errors.New("exit status 1")
		case strings.Contains(text, "crashes"):
			return nil, errors.New("exit status 2")
		case strings.Contains(text, "garbage"):
			return []byte("hello"), nil
		case strings.Contains(text, "large"):
			full = `"` + strings.Repeat("<ä", 500) + `"`
		}
		return []byte(`{"success":true,"full":` + full + `,"summary":{"taxonomies":[
			{"level":"odd","namespace":"Rep","predicate":"Seen","value":"yes\u0000"},
			{"level":"malicious","namespace":"Rep","predicate":"Reports","value":12000000}]}}`), nil
	}, time.Hour)
	return f
}

// handle returns the checked result for an alert with a hash and the given domains.
func (f *fake) handle(tlp federation.TLP, domains ...string) (federation.FunctionResult, error) {
	alert := &federation.Alert{IOCs: []federation.IOC{{Type: federation.MD5, Value: strings.Repeat("a", 32)}}}
	for _, d := range domains {
		alert.IOCs = append(alert.IOCs, federation.IOC{Type: federation.Domain, Value: d})
	}
	e := federation.FunctionEvent{Type: federation.EventAlertCreated, TLP: tlp, Alert: alert}
	event, err := json.Marshal(e)
	if err != nil {
		f.Fatal(err)
	}
	out, err := f.analyzer.Handle(f.Context(), event)
	if err != nil {
		return federation.FunctionResult{}, err
	}
	return federation.OwnFunction{}.ParseResult(e, out)
}

func TestAnalyzerRunsOncePerFittingIOC(t *testing.T) {
	f := newFake(t)
	for range 2 {
		r, err := f.handle("amber", "a.example")
		want := []federation.Verdict{
			{Value: "a.example", Level: "malicious", Text: "Rep:Reports=12000000"},
			{Value: "a.example", Level: "info", Text: "Rep:Seen=yes"},
		}
		if err != nil || !slices.Equal(r.Verdicts, want) || r.Report != "a.example\n{\n  \"n\": 12\n}" {
			t.Errorf("got %+v, %v", r, err)
		}
	}
	if r, err := f.handle("amber"); err != nil || !r.IsEmpty() {
		t.Errorf("without a fitting IOC: got %+v, %v", r, err)
	}
	if r, err := f.handle("amber+strict", "b.example"); err != nil || !strings.Contains(string(r.Report), "does not allow TLP:AMBER+STRICT") {
		t.Errorf("above max_tlp: got %+v, %v", r, err)
	}
	want := `{"config":{"check_tlp":true,"days":30,"key":"k","max_tlp":2,"service":"query"},"data":"a.example","dataType":"fqdn","pap":2,"tlp":2}`
	if !slices.Equal(f.inputs, []string{want}) {
		t.Errorf("got the inputs %q", f.inputs)
	}
}

func TestErrorsOfAnalyzerAreReportedAndNotCached(t *testing.T) {
	f := newFake(t)
	for value, want := range map[string]string{"fails": "Rep has failed: quota", "crashes": "exit status 2", "garbage": "invalid output"} {
		for range 2 {
			if _, err := f.handle("green", value); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: got %v, want %q", value, err, want)
			}
		}
	}
	if len(f.inputs) != 6 {
		t.Errorf("got %d calls, want 6", len(f.inputs))
	}
	r, err := f.handle("green", "fails", "a.example")
	if err != nil || len(r.Verdicts) != 3 || r.Verdicts[1].Text != "Rep has failed: quota" {
		t.Errorf("one of two fails: got %+v, %v", r, err)
	}
}

func TestResultForManyIOCsStaysWithinLimits(t *testing.T) {
	var domains []string
	for i := range federation.MaxIOCs - 1 {
		domains = append(domains, fmt.Sprintf("large-%d.example", i))
	}
	r, err := newFake(t).handle("green", domains...)
	if err != nil || len(r.Verdicts) != federation.MaxVerdicts || r.Verdicts[len(domains)-1].Level != "malicious" {
		t.Errorf("got %d verdicts, %v", len(r.Verdicts), err)
	}
}

func TestCacheExpiresAndIsBounded(t *testing.T) {
	c, now := cache{lifetime: time.Hour, entries: map[string]finding{}}, time.Now()
	large := finding{report: strings.Repeat("x", maxCacheBytes/2-1000)}
	for _, key := range []string{"a", "b", "c"} {
		c.put(key, large, now)
	}
	_, hasOldest := c.get("a", now)
	_, hasFresh := c.get("b", now.Add(time.Minute))
	_, hasExpired := c.get("c", now.Add(time.Hour))
	if hasOldest || !hasFresh || hasExpired || c.bytes != 0 {
		t.Errorf("oldest %t, fresh %t, expired %t, %d bytes", hasOldest, hasFresh, hasExpired, c.bytes)
	}
}

func TestInvalidDefinitionsAndSettingsAreRejected(t *testing.T) {
	for _, c := range []struct{ definition, config, want string }{
		{definition, `{}`, "key: is required in the file of --config"},
		{definition, `key=k`, "invalid config"},
		{definition, `{"key":"k","check_tlp":"true"}`, `invalid check_tlp "true"`},
		{`{"name":"Scan","dataTypeList":["file"]}`, `{}`, `invalid dataTypeList "file": use an analyzer for one of cve, domain`},
	} {
		if _, err := read(t, c.definition, c.config); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, want %q", err, c.want)
		}
	}
}

func TestScriptWithoutPermissionToExecuteGetsInterpreter(t *testing.T) {
	d, err := read(t, definition, `{"key":"k"}`)
	if err != nil {
		t.Fatal(err)
	}
	command, _, err := d.CommandLine()
	if want := []string{"python3", filepath.Join(filepath.Dir(d.path), "rep.py")}; err != nil || !slices.Equal(command, want) {
		t.Errorf("got %q, %v", command, err)
	}
}
