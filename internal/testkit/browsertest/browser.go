package browsertest

import (
	"context"
	"os/exec"
	"sync"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/auroramesh/auroramesh/internal/testkit/testprogram"
)

// Browser is a profile of Chromium. It shares no cookies, storage or connections with other profiles.
type Browser struct{ ctx context.Context }

// Start creates a profile, which exists until the test ends. Tests that run at the same time share one Chromium.
func Start(t testing.TB) *Browser {
	t.Helper()
	path, err := exec.LookPath("chromium-headless-shell") // it has no windows, so it opens a page much faster
	if err != nil {
		path = testprogram.Find(t, "chromium", "chromium-browser", "google-chrome")
	}
	root, err := shared.acquire(path)
	if err != nil {
		t.Fatalf("starting Chromium: %v", err)
	}
	t.Cleanup(shared.release)
	ctx, cancel := chromedp.NewContext(root, chromedp.WithNewBrowserContext())
	t.Cleanup(cancel)
	if err := chromedp.Do(ctx); err != nil {
		t.Fatalf("creating a profile of Chromium: %v", err)
	}
	return &Browser{ctx}
}

var shared chromium

// chromium is a process of Chromium that runs as long as a test uses it.
type chromium struct {
	mu    sync.Mutex
	users int
	ctx   context.Context
	stop  func()
}

// acquire starts the program at path unless it is running, and returns its context. Unless acquire fails, the caller
// must call release.
func (c *chromium) acquire(path string) (context.Context, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.users == 0 {
		options := append([]chromedp.ExecAllocatorOption{}, chromedp.DefaultExecAllocatorOptions[:]...)
		for _, flag := range []string{"disable-gpu", "disable-quic", "no-first-run", "disable-background-networking",
			"disable-component-update", "disable-sync", "no-sandbox", "disable-dev-shm-usage"} {
			options = append(options, chromedp.Flag(flag, true))
		}
		// chromedp creates and deletes the directory of Chromium. Child processes still write to it after the browser
		// has ended, which would fail the removal of a t.TempDir.
		options = append(options, chromedp.ExecPath(path), chromedp.WSURLReadTimeout(Limit))
		allocator, stop := chromedp.NewExecAllocator(context.Background(), options...)
		ctx, cancel := chromedp.NewContext(allocator)
		c.ctx, c.stop = ctx, func() { cancel(); stop() }
		if err := chromedp.Do(ctx); err != nil {
			c.stop()
			return nil, err
		}
	}
	c.users++
	return c.ctx, nil
}

// release stops Chromium if no other test uses it.
func (c *chromium) release() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.users--; c.users == 0 {
		c.stop()
	}
}
