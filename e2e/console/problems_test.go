package console_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/testkit/browsertest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestKnownProblemLeavesOnlyOwnHeader(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	s := startWith(t, func(int, *settings.Settings) {})
	_, err := s.a.SaveFunction(t.Context(), federation.OwnFunction{Name: "owner", On: []federation.FunctionTrigger{federation.OnDemand}})
	if err != nil {
		t.Fatal(err)
	}
	p := s.browser.Open(t, s.Sites[0].API+"/mesh", browsertest.Desk)
	p.Await("the map has the problem", hasText("h1", "owner has no replica"))
	p.Click(`.map-key a[href="/settings/problems"]`)
	p.Click(`a[href*="mark=site-a.own_function.owner"]`)
	p.Expect("422")
	p.Click("#mark .primary")
	p.Await("the reason is missing", `document.querySelector('#reason[aria-invalid]') !== null`)
	checkLook(t, p, "problem-form")
	p.Click("#reason")
	p.Keys("new server")
	p.Click("#mark .primary")
	p.Await("the problem stays in the list", hasText(".trouble", "new server"))
	checkLook(t, p, "problem-known")
	awaitHeader := func(site int, isShown bool) {
		t.Helper()
		natstest.Eventually(t, fmt.Sprint("the header has the problem: ", isShown), func() bool {
			response, err := http.Get(s.Sites[site].API + "/?part=away")
			if err != nil {
				t.Fatal(err)
			}
			defer response.Body.Close()
			text, err := io.ReadAll(response.Body)
			return err == nil && response.StatusCode == http.StatusOK && strings.Contains(string(text), "function") == isShown
		})
	}
	awaitHeader(0, false)
	awaitHeader(1, true)
	p.Click(`form[action$="/unmark"] button`)
	awaitHeader(0, true)
}
