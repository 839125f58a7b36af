package linkproxy_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/testkit/plaintest"
	"github.com/auroramesh/auroramesh/shared/fault"
)

const link = "link-a-b"

// newControlled returns a line, a client of its control, and the URL of the control.
func newControlled(t *testing.T) (*line, *linkproxy.Client, string) {
	t.Helper()
	l := newLine(t)
	c := linkproxy.NewControl()
	c.Add(link, l.proxy)
	c.SetSites([]linkproxy.End{{Site: "a", API: "http://a.example"}})
	s, err := c.Serve("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	client, err := linkproxy.NewClient(s.URL)
	if err != nil {
		t.Fatal(err)
	}
	return l, client, s.URL
}

// mode returns the mode of the only line.
func mode(t *testing.T, c *linkproxy.Client) linkproxy.LineMode {
	t.Helper()
	all, err := c.Lines(t.Context())
	if err != nil || len(all.Lines) != 1 {
		t.Fatalf("got the lines %+v with error %v, want one", all, err)
	}
	return all.Lines[0].Mode
}

func TestClientCutsAndRestoresLine(t *testing.T) {
	l, c, _ := newControlled(t)
	client, server := l.connect()
	all, err := c.Lines(t.Context())
	want := linkproxy.Lines{
		Lines: []linkproxy.Line{{Link: link, Mode: linkproxy.LinePass}},
		Sites: []linkproxy.End{{Site: "a", API: "http://a.example"}},
	}
	if diff := cmp.Diff(want, all); err != nil || diff != "" {
		t.Errorf("lines with error %v (-want +got):\n%s", err, diff)
	}
	got, err := c.Set(t.Context(), link, linkproxy.Setting{Mode: linkproxy.LineCut})
	if err != nil || got.Mode != linkproxy.LineCut || got.HealsAt != nil {
		t.Errorf("got %+v with error %v, want a line that stays cut", got, err)
	}
	expectEnd(t, client)
	expectEnd(t, server)
	if _, err := c.Set(t.Context(), link, linkproxy.Setting{Mode: linkproxy.LinePass}); err != nil {
		t.Fatal(err)
	}
	l.connect()
}

func TestCutLineIsRestoredAfterGivenTime(t *testing.T) {
	l, c, _ := newControlled(t)
	cut, err := c.Set(t.Context(), link, linkproxy.Setting{Mode: linkproxy.LineCut, Seconds: 0.05})
	if err != nil || cut.HealsAt == nil {
		t.Fatalf("got %+v with error %v, want the time at which the line passes", cut, err)
	}
	for end := time.Now().Add(timeout); mode(t, c) != linkproxy.LinePass; {
		if time.Now().After(end) {
			t.Fatal("the line is still cut")
		}
	}
	l.connect()
}

func TestNewSettingEndsTimerOfPreviousOne(t *testing.T) {
	c := linkproxy.NewControl()
	for _, link := range []string{"line", "marker"} {
		c.Add(link, newLine(t).proxy)
	}
	for _, s := range []struct {
		link string
		linkproxy.Setting
	}{
		{"line", linkproxy.Setting{Mode: linkproxy.LineBlackHole, Seconds: 0.01}},
		{"line", linkproxy.Setting{Mode: linkproxy.LineDelay, DelayMs: 5}},
		{"marker", linkproxy.Setting{Mode: linkproxy.LineCut, Seconds: 0.05}}, // ends after the first timer would
	} {
		if _, err := c.Set(t.Context(), s.link, s.Setting); err != nil {
			t.Fatal(err)
		}
	}
	for end := time.Now().Add(timeout); ; {
		all, err := c.Lines(t.Context())
		if err != nil || time.Now().After(end) {
			t.Fatalf("the marker does not pass: %+v, %v", all, err)
		}
		if all.Lines[1].Mode != linkproxy.LinePass {
			continue
		}
		want := linkproxy.Line{Link: "line", Mode: linkproxy.LineDelay, DelayMs: 5}
		if diff := cmp.Diff(want, all.Lines[0]); diff != "" {
			t.Errorf("line (-want +got):\n%s", diff)
		}
		return
	}
}

func TestSetRejectsInvalidSettings(t *testing.T) {
	_, c, _ := newControlled(t)
	for _, s := range []struct {
		field string
		linkproxy.Setting
	}{
		{"mode", linkproxy.Setting{Mode: "fire"}},
		{"delay_ms", linkproxy.Setting{Mode: linkproxy.LineDelay}},
		{"delay_ms", linkproxy.Setting{Mode: linkproxy.LineCut, DelayMs: 3}},
		{"seconds", linkproxy.Setting{Mode: linkproxy.LineCut, Seconds: -1}},
		{"seconds", linkproxy.Setting{Mode: linkproxy.LineCut, Seconds: 1e9}},
	} {
		_, err := c.Set(t.Context(), link, s.Setting)
		if !fault.Is(err, fault.Invalid) || !strings.Contains(err.Error(), "invalid "+s.field) {
			t.Errorf("%+v: %v, want invalid %s", s.Setting, err, s.field)
		}
	}
	_, err := c.Set(t.Context(), "link-b-a", linkproxy.Setting{Mode: linkproxy.LineCut})
	if !fault.Is(err, fault.NotFound) || !strings.Contains(err.Error(), "use link-a-b") {
		t.Errorf("unknown link: %v, want the existing one", err)
	}
	if got := mode(t, c); got != linkproxy.LinePass {
		t.Errorf("after invalid settings the mode is %s, want pass", got)
	}
}

func TestServeAcceptsOnlyLoopbackAddress(t *testing.T) {
	if _, err := linkproxy.NewControl().Serve("0.0.0.0:0"); !fault.Is(err, fault.Invalid) {
		t.Errorf("got error %v, want the code invalid", err)
	}
}

func TestNewClientRejectsInvalidAddress(t *testing.T) {
	for _, base := range []string{"127.0.0.1:1", "https://127.0.0.1:1", "http://127.0.0.1:1/x", ""} {
		if _, err := linkproxy.NewClient(base); !fault.Is(err, fault.Invalid) {
			t.Errorf("%q: %v, want the code invalid", base, err)
		}
	}
}

func TestClientReportsUnreachableControl(t *testing.T) {
	c, err := linkproxy.NewClient("http://" + plaintest.ClosedAddress(t))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Lines(t.Context()); !fault.Is(err, fault.Unavailable) {
		t.Errorf("got error %v, want the code unavailable", err)
	}
}

func TestControlRejectsRequestsOfWebPages(t *testing.T) {
	_, c, url := newControlled(t)
	for name, change := range map[string]func(*http.Request){
		"other host": func(r *http.Request) { r.Host = "page.example" },
		"origin":     func(r *http.Request) { r.Header.Set("Origin", "http://page.example") },
	} {
		body := strings.NewReader(`{"mode":"cut"}`)
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPut, url+"/lines/"+link, body)
		if err != nil {
			t.Fatal(err)
		}
		r.Close = true
		change(r)
		resp, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode != http.StatusForbidden {
			t.Errorf("%s: %s, want 403", name, resp.Status)
		}
	}
	if got := mode(t, c); got != linkproxy.LinePass {
		t.Errorf("the mode is %s, want pass", got)
	}
}
