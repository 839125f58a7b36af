package console_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/testkit/browsertest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
)

func TestSourcesPageShowsSenderAndItsRejectedRecords(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	s := start(t)
	base := s.Sites[0].API
	p := s.browser.Open(t, base+"/sources", browsertest.Desk)
	p.Await("the page says how to add a source", hasText("main", "SOURCES_FILE"))
	checkLook(t, p, "sources-empty")
	response, err := http.Post(base+"/api/v1/ingest", "application/json", strings.NewReader(
		`{"title":"Beacon","severity":"low","source":"edr"}`+"\n"+`{"door":"<b>`+strings.Repeat("x", 300)+`</b>"}`))
	if err != nil {
		t.Fatal(err)
	}
	response.Body.Close()
	p.Await("the open page shows the sender", hasText(`[data-source="http:local"]`, "Rejecting"))
	p.Close()

	for name, size := range map[string]browsertest.Size{"desk": browsertest.Desk, "phone": browsertest.Phone} {
		for _, page := range []struct{ name, path, text string }{
			{"sources", "/sources", "Problems with 1 of 1 source"},
			{"rejected", "/sources/rejected?source=http:local", `{"door":"<b>xxx`},
		} {
			p = s.browser.Open(t, base+page.path, size)
			p.Await("the page has its content", hasText("#live", page.text))
			checkLook(t, p, page.name+"-"+name)
			p.Close()
		}
	}
}
