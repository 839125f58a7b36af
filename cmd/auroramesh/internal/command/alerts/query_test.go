package alerts

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestRowsOfQueryArePrintedBeforeTheirTotalIsCounted(t *testing.T) {
	var out strings.Builder
	next := federation.Cursor{At: time.Now().UTC(), ID: "1"}.String()
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		page := ask.List[federation.Alert]{
			Items: []federation.Alert{{ID: "1", Title: "Beacon"}}, Total: 1, More: true, Uncounted: true, Next: next,
		}
		if r.Header.Get("Prefer") != ask.PreferQuick {
			if r.FormValue("after") != next || !strings.Contains(out.String(), "Beacon") {
				t.Errorf("the command counts with %s after it has printed %q", r.URL, out.String())
			}
			page = ask.List[federation.Alert]{Total: 41}
		}
		if err := json.NewEncoder(w).Encode(page); err != nil {
			t.Error(err)
		}
	}))
	defer site.Close()
	var c listCmd
	c.APIBase, c.Limit = site.URL, 1
	err := c.runQuery(t.Context(), &program.Env{Out: &out, Err: io.Discard}, "beacon")
	if want := "1 of 42 matching alerts: use --all\n"; err != nil || !strings.HasSuffix(out.String(), want) {
		t.Errorf("got %q, %v, want the end %q", out.String(), err, want)
	}
	out.Reset()
	err = c.runQuery(t.Context(), &program.Env{Out: output.RowsOnly{Writer: &out}, Err: io.Discard}, "beacon")
	if err != nil || strings.Count(out.String(), "\n") != 1 {
		t.Errorf("with --no-headers: got %q, %v, want one row", out.String(), err)
	}
}
