package console_test

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/app/demo"
	"github.com/auroramesh/auroramesh/internal/tour"
	"github.com/auroramesh/auroramesh/shared/browsertest"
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
	d, err := demo.Start(t.Context(), demo.Options{Names: tour.Names(), Standby: true, Lines: true, Version: "0.0.1",
		Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := d.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
	err = tour.Run(t.Context(), d.Lines, func(s tour.Step) error {
		var name string
		switch {
		case strings.Contains(s.Text, "is cut off"):
			name = "console-map.png"
		case s.Number == s.Total:
			name = "console-queue.png"
		default:
			return nil
		}
		p := browser.Open(t, s.URL, browsertest.Size{Width: 1440, Height: 720})
		defer p.Close()
		p.Await("the page is live", `document.body.classList.contains('live')`)
		p.Scheme("light")
		p.Accessible()
		return os.WriteFile(filepath.Join(dir, name), p.Screenshot(), 0o644)
	})
	if err != nil {
		t.Fatal(err)
	}
}
