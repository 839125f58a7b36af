package e2e_test

import (
	"net/http"
	"testing"

	"github.com/auroramesh/auroramesh/app/demo"
	"github.com/auroramesh/auroramesh/internal/demo/tour"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
)

func TestTourObservesAllStepsAndHealsItsLines(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	d := startDemo(t, demo.Options{Names: tour.Names(), Standby: true, Lines: true,
		Configure: func(_ int, s *settings.Settings) { s.PolicyPublisher = "frankfurt" }})
	var fromSingapore []int
	err := tour.Run(t.Context(), d.Lines, func(s tour.Step) error {
		fromSingapore = append(fromSingapore, total(t, client(t, d.Sites[0].API), "federation:singapore"))
		page, err := http.Get(s.URL)
		if err != nil {
			return err
		}
		if page.StatusCode != http.StatusOK {
			t.Errorf("%s: %s", s.URL, page.Status)
		}
		return page.Body.Close()
	})
	if err != nil {
		t.Fatal(err)
	}
	if last := fromSingapore[len(fromSingapore)-2:]; last[0] != 1 || last[1] != 2 {
		t.Errorf("Frankfurt had %v alerts of Singapore, want the second one in the last step", fromSingapore)
	}
	all, err := d.Lines.Lines(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, l := range all.Lines {
		if l.Mode != linkproxy.LinePass {
			t.Errorf("%s is in the mode %s after the tour", l.Link, l.Mode)
		}
	}
	// A pending problem counts too, because the console shows it if the tour is played with its pauses.
	var left []problems.Problem
	defer func() { t.Logf("problems at the end: %+v", left) }()
	for _, s := range d.Sites {
		bus := natstest.Bus(t, s.Server(), s.ID().ID, "reader")
		natstest.Eventually(t, "no problem is left", func() bool {
			left = problems.Read(t.Context(), bus, problems.Query{HasAll: true})
			return len(left) == 0
		})
	}
}
