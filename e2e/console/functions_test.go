package console_test

import (
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/auroramesh/auroramesh/internal/testkit/browsertest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// addFunction adds an own function at the first site and, unless handle is nil, runs it.
func (s *sites) addFunction(t *testing.T, f federation.OwnFunction, handle func(federation.FunctionEvent) string) {
	t.Helper()
	if _, err := s.a.SaveFunction(t.Context(), f); err != nil {
		t.Fatal(err)
	}
	if handle == nil {
		return
	}
	nc, err := nats.Connect(s.Sites[0].NATS)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	_, err = micro.AddService(nc, micro.Config{Name: f.Name, Version: "1.0.0", Endpoint: &micro.EndpointConfig{
		Subject: subject.Function("site-a", "fn", f.Name),
		Handler: micro.HandlerFunc(func(r micro.Request) {
			var e federation.FunctionEvent
			err := json.Unmarshal(r.Data(), &e)
			if err == nil {
				err = r.Respond([]byte(handle(e)))
			}
			if err != nil && !nc.IsClosed() {
				t.Error(err)
			}
		}),
	}})
	if err == nil {
		err = nc.Flush()
	}
	if err != nil {
		t.Fatal(err)
	}
}

// checkLook checks that a page is accessible and fits its window in both colour schemes. It saves screenshots on request.
func checkLook(t *testing.T, p *browsertest.Page, name string) {
	t.Helper()
	if browsertest.Eval[bool](p, `document.documentElement.scrollWidth > document.documentElement.clientWidth`) {
		t.Errorf("%s is wider than its window", name)
	}
	for _, scheme := range browsertest.Schemes {
		p.Scheme(scheme)
		if dir := os.Getenv(envScreenshots); dir != "" {
			if err := os.WriteFile(filepath.Join(dir, name+"-"+scheme+".png"), p.Screenshot(), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		p.Accessible()
	}
}

func hasText(selector, text string) string {
	return fmt.Sprintf(`document.querySelector(%q)?.textContent.includes(%q)`, selector, text)
}

func TestOwnFunctionsWorkInBrowser(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	s := start(t)
	base := s.Sites[0].API
	p := s.browser.Open(t, base+"/functions", browsertest.Desk)
	p.Await("the page says how to add a function", hasText("#live", "auroramesh functions add"))
	checkLook(t, p, "functions-empty")
	p.Close()

	on := func(t federation.FunctionTrigger) []federation.FunctionTrigger {
		return []federation.FunctionTrigger{t}
	}
	release := make(chan struct{})
	wait := func() {
		select {
		case <-release:
		case <-t.Context().Done():
		}
	}
	s.addFunction(t, federation.OwnFunction{Name: "owner", Description: "Finds the team of a host", On: on(federation.OnAlert)},
		func(federation.FunctionEvent) string {
			wait()
			return `{"fields": {"team": "<b>Finance</b> EU", "room": 412}, "report": "<script>alert(1)</script>",
				"links": [{"title": "ws-017 in the inventory", "url": "https://cmdb.example/ws-017"}]}`
		})
	s.addFunction(t, federation.OwnFunction{Name: "reputation", Description: "Asks the reputation service", On: on(federation.OnDemand), Confirm: true},
		func(e federation.FunctionEvent) string {
			wait()
			return `{"verdicts": [{"value": "` + e.IOC.Value + `", "level": "malicious", "text": "12 reports"}]}`
		})
	s.addFunction(t, federation.OwnFunction{Name: "block", On: on(federation.OnDemand)}, nil)
	s.addFunction(t, federation.OwnFunction{Name: "public", On: on(federation.OnDemand), MaxTLP: federation.TLPGreen}, nil)
	a := raise(t, s.a, "Beacon to a known C2 host", federation.High, federation.IOC{Type: federation.IP, Value: "203.0.113.9"},
		federation.IOC{Type: federation.URL, Value: "https://update.example.net/a"})

	p = s.browser.Open(t, base+"/alerts?column=team", browsertest.Desk)
	p.Await("the panel has no result yet", isLive+" && "+hasText("#panel #results", "No results"))
	release <- struct{}{}
	p.Await("the field appears as text in the panel and in its column",
		hasText("#panel #results", "<b>Finance</b> EU")+" && "+hasText("td.result", "<b>Finance</b> EU"))
	s.callsFunctionsFromPanel(t, p, release)
	p.Await("the filters stay beside the panel",
		`document.querySelector('#views').getBoundingClientRect().right < document.querySelector('#panel').getBoundingClientRect().left`)
	checkLook(t, p, "functions-queue")
	p.Click("#panel #results .pairs dd:last-child a")
	p.Await("the field leads to its query", `document.querySelector('[name=query]').value.startsWith('field.team:') && `+rows+`.length === 1`)
	p.Click("#columns summary")
	p.Click("#columns [value=room]")
	p.Click("#columns button")
	p.Await("the queue has the column", hasText("td.result", "412"))
	p.Close()

	for name, size := range map[string]browsertest.Size{"desk": browsertest.Desk, "phone": browsertest.Phone} {
		p = s.browser.Open(t, base+"/alerts/"+a.ID, size)
		p.Await("the page has the verdict", isLive+" && "+hasText(".judged", "12 reports"))
		p.Click("td.run summary")
		p.Await("the menu is in the window", `document.querySelector('td.run [open] ul').getBoundingClientRect().left >= 0`)
		p.Click("td.run summary")
		checkLook(t, p, "functions-alert-"+name)
		p.Close()
		p = s.browser.Open(t, base+"/functions", size)
		p.Await("the page has the states", hasText("#function-block", "No replica")+" && "+hasText("#function-owner", "Working")+
			" && "+hasText("#function-invoke", "Working"))
		checkLook(t, p, "functions-"+name)
		p.Close()
	}

	for _, size := range []browsertest.Size{browsertest.Phone, {Width: 800, Height: 800}} {
		p = s.browser.Open(t, base+"/alerts?column=team&column=room", size)
		p.Await("the queue has the columns", isLive+" && "+hasText("td.result", "412"))
		checkLook(t, p, fmt.Sprint("functions-queue-", size.Width))
		p.Close()
	}

	var csv strings.Builder
	if err := s.a.Export(t.Context(), url.Values{"query": {"verdict:malicious"}}, &csv); err != nil ||
		!strings.Contains(csv.String(), ",id,verdicts,field.room,field.team\r\n") ||
		!strings.Contains(csv.String(), ",malicious: 203.0.113.9,412,<b>Finance</b> EU\r\n") {
		t.Errorf("got the export %q, %v", csv.String(), err)
	}
}

func (s *sites) callsFunctionsFromPanel(t *testing.T, p *browsertest.Page, release chan<- struct{}) {
	p.Click("#panel #results summary")
	p.Await("a function that may not see the alert says so", hasText("#panel #results [value=public]:disabled", "TLP:GREEN"))
	checkLook(t, p, "functions-menu")
	p.Click("#panel #results [value=block]")
	p.Await("a function without a replica fails", hasText("#outcome .failed", "replica"))

	browsertest.Eval[int](p, `window.asked = []; window.confirm = (question) => asked.push(question) > 1; 0`)
	for range 2 { // the person first declines
		p.Click("#panel .iocs summary")
		p.Click("#panel .iocs [value=reputation]")
		browsertest.Eval[bool](p, `document.querySelector('#panel .iocs details').open = false`)
	}
	p.Await("the call runs after its question",
		`asked[1] === 'Run reputation for 203.0.113.9?' && `+hasText("#outcome", "Running reputation"))
	release <- struct{}{}
	p.Await("the verdict is next to its IOC and in the row", hasText("#outcome", "reputation has finished.")+" && "+
		hasText("#panel .iocs .judged", "12 reports")+" && "+hasText("#live .title", "malicious"))
	all, err := s.a.Functions(t.Context())
	if err != nil || all.Items[3].Name != "reputation" || all.Items[3].Calls != 1 || all.Items[3].Waiting != 0 {
		t.Errorf("got %+v, %v, want one call of reputation", all.Items, err)
	}
}
