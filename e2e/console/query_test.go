package console_test

import (
	"strconv"
	"testing"

	"github.com/auroramesh/auroramesh/internal/testkit/browsertest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func (s *sites) queryLeadsToChangeOfAllMatches(t *testing.T) {
	host := func(n int) federation.IOC {
		return federation.IOC{Type: federation.Domain, Value: "h" + strconv.Itoa(n) + ".queried.example"}
	}
	oldest := raise(t, s.a, "Oldest match", federation.Critical, host(0))
	for n := range 120 {
		raise(t, s.a, "Queried "+strconv.Itoa(n), federation.Info, host(n))
	}
	if _, err := s.a.AddIndicators(t.Context(),
		ask.NewIndicators{Items: []ask.IndicatorInput{{Value: "*.h0.queried.example"}}, Reason: "advisory"}); err != nil {
		t.Fatal(err)
	}
	natstest.Eventually(t, "two alerts are watched", func() bool {
		page, err := s.a.QueryAlerts(t.Context(), ask.QueryRequest{Query: "is:watched ioc:queried.example"})
		return err == nil && page.Total == 2
	})

	p := s.browser.Open(t, s.Sites[0].API+"/alerts", browsertest.Desk)
	p.Await("the page is live", isLive)
	p.Keys("/")
	p.Keys("ioc:queried.example sev")
	p.Await("the field offers the name of a field",
		`document.querySelector('#completions option')?.value === 'ioc:queried.example severity:'`)
	p.Keys("erity:>=info\r")
	p.Await("the page has the total, and the critical alert first with its mark",
		`document.querySelector('#total')?.textContent.includes('121 alerts') && `+rows+`[0].dataset.id === '`+oldest.ID+`' &&
		!!`+rows+`[0].querySelector('.watched') && !`+rows+`[1].querySelector('.watched')`)
	p.Await("the panel has the related alert",
		`document.querySelector('#panel .related')?.textContent.includes('h0.queried.example')`)
	p.Accessible()

	p.Click(`a[href^="/alerts/matching"]`)
	p.Await("the form has the total", `document.querySelector('#matching #total')?.textContent === '121 alerts'`)
	p.Accessible()
	late := raise(t, s.a, "Too late", federation.Info, host(200))
	browsertest.Eval[string](p, `document.querySelector('#matching select').value = 'resolved'`)
	p.Click("#matching button")
	p.Await("all alerts are changed", `document.querySelector('#progress')?.textContent === 'Changed to resolved: 121.'`)
	open, err := s.a.QueryAlerts(t.Context(), ask.QueryRequest{Query: "status:open ioc:queried.example"})
	if err != nil || open.Total != 1 || open.Items[0].ID != late.ID {
		t.Errorf("open alerts: got %d, %v, want the one that the person has not seen", open.Total, err)
	}
}
