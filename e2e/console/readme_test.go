package console_test

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/app/demo"
	"github.com/auroramesh/auroramesh/internal/demo/tour"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/testkit/browsertest"
	"github.com/auroramesh/auroramesh/internal/testkit/testlog"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// The README shows these pictures from docs/use.
func TestTourIsSavedAsScreenshots(t *testing.T) {
	dir := os.Getenv(envScreenshots)
	if dir == "" {
		t.Skip("SKIPPED, NO SCREENSHOTS: set " + envScreenshots + " to a folder")
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("FEDERATION_POLICY_PUBLISHER", "frankfurt")
	browser := browsertest.Start(t)
	open := func(t *testing.T, url string) *browsertest.Page {
		t.Helper()
		p := browser.Open(t, url, browsertest.Size{Width: 1440, Height: 720})
		p.Await("the page is live", `document.body.classList.contains('live')`)
		p.Scheme("light")
		return p
	}
	t.Run("queue", func(t *testing.T) {
		d := playTour(t, "The lines are healed")
		p := open(t, d.Sites[0].API+"/alerts")
		defer p.Close()
		p.Await("the alerts have badges", `document.querySelector('#live .site') && document.querySelector('#panel .site')`)
		p.Accessible()
		picture(t, p, "console-queue")
	})
	// The tour lets Singapore move to the standby first. Without its pauses, that would look like a link that flaps.
	t.Run("map", func(t *testing.T) {
		d := playTour(t, "A search")
		p := open(t, d.Sites[0].API+"/mesh")
		defer p.Close()
		p.Await("the latencies are measured", `[...document.querySelectorAll('.way span')].filter(e => parseFloat(e.textContent) > 70).length >= 2 &&
			!document.querySelector('.links').textContent.includes('–')`)
		for _, hub := range []federation.SiteID{"london", "frankfurt"} {
			setTourLine(t, d, federation.LinkID(hub, "singapore"), linkproxy.Setting{Mode: linkproxy.LineCut})
		}
		p.Await("the link has failed once", hasText("h1", "Singapore is cut off")+" && "+hasText("#away", "Singapore is cut off")+
			" && !"+hasText("main", "healthy after"))
		p.Accessible()
		picture(t, p, "console-map")
	})
}

func setTourLine(t *testing.T, d *demo.Demo, link string, s linkproxy.Setting) {
	t.Helper()
	if _, err := d.Lines.Set(t.Context(), link, s); err != nil {
		t.Fatal(err)
	}
}

// playTour plays the tour, with the latencies of its cities, up to the step whose text begins with last.
func playTour(t *testing.T, last string) *demo.Demo {
	t.Helper()
	d, err := demo.Start(t.Context(), demo.Options{Names: tour.Names(), Standby: true, Lines: true, Version: "0.0.1",
		Log: testlog.Logger(t, "sites")})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := d.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
	for site, ms := range map[federation.SiteID]float64{"london": 7, "new-york": 42, "singapore": 80, "osaka": 112} {
		setTourLine(t, d, federation.LinkID("frankfurt", site), linkproxy.Setting{Mode: linkproxy.LineDelay, DelayMs: ms})
	}
	reached := errors.New("the last step is reached")
	err = tour.Run(t.Context(), d.Lines, func(s tour.Step) error {
		if strings.HasPrefix(s.Text, last) {
			return reached
		}
		return nil
	})
	if !errors.Is(err, reached) {
		t.Fatalf("the tour has ended before %q: %v", last, err)
	}
	return d
}
