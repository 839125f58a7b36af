package e2e_test

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/functions"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/postgrestest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestSiteWithTwoProcessesPerFunctionWorksAndServesLinkMetrics(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	dsn := postgrestest.Start(t)
	m := start(t, meshtest.Options{
		Settings: comparing, Prepare: onlyAt(0, "DATABASE_URL="+dsn),
	})
	meshtest.StopFunctions(t, m.Sites[0].Functions())
	var api string
	for range 2 {
		for _, name := range functions.Names() {
			if addr := m.Sites[0].StartFunctions(name).Addr(); addr != "" {
				api = "http://" + addr
			}
		}
	}
	m.api[0] = client(t, api)

	var readers sync.WaitGroup
	for range 16 {
		readers.Go(func() {
			for _, path := range []string{"alerts", "sites", "system/topology", "cases", "indicators", "deliveries"} {
				res, err := http.Get(api + "/api/v1/" + path)
				if err != nil {
					t.Error(err)
					return
				}
				if res.Body.Close(); res.StatusCode >= http.StatusInternalServerError {
					t.Errorf("%s has the status %d", path, res.StatusCode)
				}
			}
		})
	}
	for i := range 2 {
		title := fmt.Sprint("raised at ", i)
		m.raise(t, i, alert(title, federation.High))
		m.arrives(t, 1-i, title)
	}
	readers.Wait()

	var text string
	echoes := regexp.MustCompile(`(?m)^aurora_link_echoes_total\{outcome="answered",.*process="\w+"`)
	natstest.Eventually(t, "the API has the link, and the echoes of both replicas", func() bool {
		text = metrics(t, api)
		return strings.Contains(text, `aurora_link_status{peer="site-b",site="site-a",status="healthy"} 1`) &&
			len(echoes.FindAllString(text, -1)) == 2
	})
	if n := strings.Count(text, "\naurora_link_status{"); n != len(federation.LinkStatuses()) {
		t.Errorf("the API has %d series of aurora_link_status for one link", n)
	}
	natstest.Eventually(t, "the site is healthy", func() bool {
		status, _ := get(t, api+"/health")
		return status == http.StatusOK
	})
}

func TestProcessDoesNotCollectItsOwnLinkMetrics(t *testing.T) {
	t.Parallel()
	m := start(t, meshtest.Options{})
	var text string
	natstest.Eventually(t, "an echo is counted", func() bool {
		text = metrics(t, m.Sites[0].API)
		return strings.Contains(text, "aurora_link_echoes_total{")
	})
	if strings.Contains(text, `process="`) {
		t.Errorf("a site with one process has the metrics of another: %s", text)
	}
}
