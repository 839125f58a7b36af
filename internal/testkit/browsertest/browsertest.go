// Package browsertest opens pages in a headless Chromium. A test fails if its page logs an error or a warning, throws
// an exception, or sends a request to another host.
//
// Chromium must be on PATH as chromium-headless-shell, chromium, chromium-browser or google-chrome. If it is not
// installed, a test is skipped. If AURORAMESH_TEST_REQUIRE contains "chromium" or is "all", as in CI, the test fails
// instead.
package browsertest

import (
	"bytes"
	"compress/gzip"
	"context"
	_ "embed" // axe-core
	"encoding/json"
	"io"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/heapprofiler"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/cdproto/performance"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/auroramesh/auroramesh/internal/testkit/testprogram"
)

// EnvRequire is the environment variable that lists the programs whose tests must not be skipped.
const EnvRequire = testprogram.EnvRequire

// Limit is how long a test waits for a page before it fails. It is long, because a busy machine with two cores runs a
// browser and two sites at the same time.
const Limit = 45 * time.Second

// nameCookie is the cookie with the name of the person. Its presence prevents that the console asks for the name first.
const nameCookie = "aurora-person"

// Page is an open tab.
type Page struct {
	t    testing.TB
	ctx  context.Context
	host string

	close func()

	mu       sync.Mutex
	problems []string
	expected []string // problems that contain one of these texts do not fail the test
}

// Size is the size of a window in CSS pixels.
type Size struct{ Width, Height int64 }

// The screen sizes and colour schemes that the console supports.
var (
	Phone   = Size{360, 780}
	Desk    = Size{1280, 800}
	Wall    = Size{2560, 1440}
	Schemes = []string{"light", "dark"}
)

// Open opens a page in a new tab. The tab is closed when the test ends.
func (b *Browser) Open(t testing.TB, address string, size Size) *Page {
	t.Helper()
	u, err := url.Parse(address)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := chromedp.NewContext(b.ctx)
	p := &Page{t: t, ctx: ctx, host: u.Host}
	if err := chromedp.Listen(ctx, p.watch); err != nil {
		t.Fatalf("opening a tab: %v", err)
	}
	p.close = sync.OnceFunc(func() {
		cancel()
		p.mu.Lock()
		defer p.mu.Unlock()
		for _, problem := range p.problems {
			t.Errorf("the page at %s: %s", address, problem)
		}
	})
	t.Cleanup(p.close)
	call(p, network.Enable, network.EnableParams{})
	call(p, runtime.Enable, cdp.Empty{})
	call(p, log.Enable, cdp.Empty{})
	call(p, network.SetCookie, network.SetCookieParams{Name: nameCookie, URL: u.Scheme + "://" + u.Host})
	p.Do(chromedp.EmulateViewport(size.Width, size.Height), chromedp.Navigate(address))
	return p
}

// watch records the problems of the page.
func (p *Page) watch(event any) {
	problem := ""
	switch e := event.(type) {
	case *log.EventEntryAdded: // includes violations of the content security policy and failed requests
		if e.Entry.Level == "error" || e.Entry.Level == "warning" {
			problem = "browser log: " + e.Entry.Text + " " + e.Entry.URL
		}
	case *network.EventRequestWillBeSent:
		if u, err := url.Parse(e.Request.URL); err == nil && u.Host != p.host && u.Scheme != "data" && u.Scheme != "about" {
			problem = "request to another host: " + e.Request.URL
		}
	case *runtime.EventConsoleAPICalled:
		if e.Type == "error" || e.Type == "warning" {
			problem = "console:"
			for _, a := range e.Args {
				problem += " " + a.Description + string(a.Value)
			}
		}
	case *runtime.EventExceptionThrown:
		problem = "exception: " + e.ExceptionDetails.Text
		if x := e.ExceptionDetails.Exception; x != nil {
			problem += " " + x.Description
		}
	}
	if problem == "" {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, e := range p.expected {
		if strings.Contains(problem, e) {
			return
		}
	}
	p.problems = append(p.problems, problem)
}

// Close reports the problems of the page and closes its tab before the test ends. An open page would keep one of the
// six connections that a browser opens to a host.
func (p *Page) Close() { p.t.Helper(); p.close() }

// Expect makes the test ignore problems that contain the given text. Use it for problems that the test causes on
// purpose.
func (p *Page) Expect(text string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.expected = append(p.expected, text)
}

// Do runs actions in the page.
func (p *Page) Do(actions ...chromedp.Action[chromedp.Void]) {
	p.t.Helper()
	for _, a := range actions {
		do(p, a)
	}
}

// do runs an action in the page and returns its result.
func do[T any](p *Page, a chromedp.Action[T]) T {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, Limit)
	defer cancel()
	v, err := chromedp.Run(ctx, a)
	if err != nil {
		p.t.Fatalf("running an action in the page: %v", err)
	}
	return v
}

// call sends a command of the DevTools protocol and returns its result.
func call[P, R any](p *Page, c cdp.Command[P, R], params P) R {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, Limit)
	defer cancel()
	v, err := chromedp.Call(ctx, c, params)
	if err != nil {
		p.t.Fatalf("running an action in the page: %v", err)
	}
	return v
}

// Cost contains the resources that a page uses.
type Cost struct {
	Main   time.Duration // total processing time of the main thread
	Heap   float64       // JavaScript heap in bytes after garbage collection
	Nodes  float64       // DOM nodes, including those that are no longer in the document
	Events float64       // event listeners
}

// Cost collects garbage and returns the resources that the page uses.
func (p *Page) Cost() Cost {
	p.t.Helper()
	call(p, performance.Enable, performance.EnableParams{})
	call(p, heapprofiler.CollectGarbage, cdp.Empty{})
	var c Cost
	for _, m := range call(p, performance.GetMetrics, cdp.Empty{}).Metrics {
		switch m.Name {
		case "TaskDuration":
			c.Main = time.Duration(m.Value * float64(time.Second))
		case "JSHeapUsedSize":
			c.Heap = m.Value
		case "Nodes":
			c.Nodes = m.Value
		case "JSEventListeners":
			c.Events = m.Value
		}
	}
	return c
}

// Eval returns the value of a JavaScript expression. If the value is a promise, Eval waits for its result.
func Eval[T any](p *Page, expression string) T {
	p.t.Helper()
	return do(p, chromedp.Evaluate[T](expression, chromedp.EvalAwaitPromise))
}

// Await waits until the page is loaded and a JavaScript expression is true. A page that is still loading can have its
// elements, but not yet its styles and scripts.
func (p *Page) Await(what, expression string) {
	p.t.Helper()
	for end := time.Now().Add(Limit); ; time.Sleep(50 * time.Millisecond) {
		ctx, cancel := context.WithTimeout(p.ctx, Limit)
		ok, err := chromedp.Run(ctx, chromedp.Evaluate[bool]("document.readyState === 'complete' && !!("+expression+")"))
		cancel()
		if err == nil && ok {
			return
		}
		if time.Now().After(end) {
			p.t.Fatalf("timeout while waiting until %s (%v); the page shows:\n%s", what, err, p.Text())
		}
	}
}

// Back goes to the previous page, and does not wait for it. Do not call history.back() in [Eval]: the browser can
// replace the page from its cache before the script has answered.
func (p *Page) Back() {
	p.t.Helper()
	history := call(p, page.GetNavigationHistory, cdp.Empty{})
	previous := history.Entries[history.CurrentIndex-1]
	call(p, page.NavigateToHistoryEntry, page.NavigateToHistoryEntryParams{EntryID: previous.ID})
}

// Text returns the visible text of the page.
func (p *Page) Text() string { return Eval[string](p, "document.body.innerText") }

// Keys presses keys without changing the focus. A page that handles a key can prevent its text, as on a real keyboard.
func (p *Page) Keys(keys string) {
	p.t.Helper()
	for _, r := range keys {
		events := kb.Encode(r) // press, text unless the key has none, release
		press, release := *events[0], *events[len(events)-1]
		press.Type, press.Text = "keyDown", events[len(events)-2].Text
		call(p, input.DispatchKeyEvent, press)
		call(p, input.DispatchKeyEvent, release)
	}
}

// Click clicks the first element that matches a CSS selector. If a live page replaces the element in the meantime,
// Click tries again with the new one.
func (p *Page) Click(selector string) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, Limit)
	defer cancel()
	for {
		_, err := chromedp.Run(ctx, chromedp.Click(chromedp.CSS(selector), chromedp.NodeVisible))
		if err == nil {
			return
		}
		if ctx.Err() != nil || !strings.Contains(err.Error(), "Could not find node") {
			p.t.Fatalf("clicking %s: %v", selector, err)
		}
	}
}

// Point moves the mouse pointer to the centre of the first element that matches a CSS selector.
func (p *Page) Point(selector string) {
	p.t.Helper()
	at := Eval[[]float64](p, `(({x, y, width, height}) => [x + width / 2, y + height / 2])(document.querySelector('`+
		selector+`').getBoundingClientRect())`)
	call(p, input.DispatchMouseEvent, input.DispatchMouseEventParams{Type: "mouseMoved", X: at[0], Y: at[1]})
}

// Scheme sets the colour scheme of the page to light or dark.
func (p *Page) Scheme(scheme string) {
	p.t.Helper()
	features := []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}
	call(p, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: features})
}

// Zone sets the time zone of the page, for example "Asia/Kolkata".
func (p *Page) Zone(name string) {
	p.t.Helper()
	call(p, emulation.SetTimezoneOverride, emulation.SetTimezoneOverrideParams{TimezoneID: name})
}

// Print shows the page as it is printed.
func (p *Page) Print() {
	p.t.Helper()
	call(p, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Media: "print"})
}

// Screenshot returns an image of the whole page in PNG.
func (p *Page) Screenshot() []byte {
	p.t.Helper()
	return do(p, chromedp.FullScreenshot(100))
}

//go:embed axe/axe.min.js.gz
var axe []byte

// loadAxe adds axe-core to the current page, unless the page has it.
func (p *Page) loadAxe() {
	p.t.Helper()
	if Eval[bool](p, "typeof axe === 'object' && typeof axe.run === 'function'") {
		return
	}
	r, err := gzip.NewReader(bytes.NewReader(axe))
	if err != nil {
		p.t.Fatal(err)
	}
	source, err := io.ReadAll(r)
	if err != nil {
		p.t.Fatal(err)
	}
	// The content security policy does not apply to scripts of the DevTools protocol.
	p.Do(chromedp.Evaluate[chromedp.Void](string(source)))
}

// Accessible reports each violation of WCAG 2.2 AA that axe-core finds in the current page.
func (p *Page) Accessible() {
	p.t.Helper()
	p.loadAxe()
	type node struct {
		HTML    string `json:"html"`
		Summary string `json:"failureSummary"`
	}
	// With resultTypes, axe-core checks all elements but does not describe those that pass, which takes much of its time.
	found := Eval[string](p, `axe.run(document, {runOnly: ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa', 'wcag22aa'],
		resultTypes: ['violations']})
		.then(r => JSON.stringify(r.violations))`)
	var violations []struct {
		ID    string `json:"id"`
		Help  string `json:"help"`
		Nodes []node `json:"nodes"`
	}
	if err := json.Unmarshal([]byte(found), &violations); err != nil {
		p.t.Fatalf("reading the result of axe-core: %v", err)
	}
	for _, v := range violations {
		for _, n := range v.Nodes[:min(len(v.Nodes), 3)] {
			p.t.Errorf("%s: %s\n%s\n%s", v.ID, v.Help, n.HTML, n.Summary)
		}
	}
}
