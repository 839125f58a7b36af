//go:build linux

package deployed_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/internal/testkit/testprogram"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestAlertOfRestartedPrometheusClosesAndNextOutageNotifies(t *testing.T) {
	t.Parallel()
	chat := newReceiver(t)
	berlin, lisbon := pairWith(t, func(m *machine) []string {
		targets := "targets: {chat: {kind: slack, url: '" + chat.URL + "', group_for: 1s, alerts: {min_severity: critical}}}"
		return []string{"NOTIFY_FILE=" + m.write("notify.yaml", targets)}
	})
	var stopped atomic.Int32
	exporter := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintln(w, "sensor_stopped", stopped.Load())
	}))
	t.Cleanup(exporter.Close)
	address := sitetest.FreeAddress(t)
	alertmanager := lisbon.write("alertmanager.yml", fmt.Sprintf(`
route: {receiver: site, group_wait: 0s, group_interval: 1s}
receivers: [{name: site, webhook_configs: [{url: "%s/api/v1/ingest", send_resolved: true}]}]`, lisbon.API))
	rules := lisbon.write("rules.yml",
		"groups: [{name: ids, rules: [{alert: SensorStopped, expr: sensor_stopped > 0, labels: {severity: critical}}]}]")
	prometheus := lisbon.write("prometheus.yml", fmt.Sprintf(`
global: {scrape_interval: 1s, evaluation_interval: 1s}
rule_files: [%q]
alerting: {alertmanagers: [{static_configs: [{targets: [%q]}]}]}
scrape_configs: [{job_name: ids, static_configs: [{targets: [%q]}]}]`, rules, address, exporter.Listener.Addr()))
	alertmanagerData, prometheusData := t.TempDir(), t.TempDir()
	start := func(run string) []*sitetest.Process {
		return []*sitetest.Process{
			sitetest.Start(t, lisbon.Home, "alertmanager-"+run, nil, testprogram.Find(t, "alertmanager", "prometheus-alertmanager"),
				"--config.file="+alertmanager, "--storage.path="+alertmanagerData, "--web.listen-address="+address,
				"--cluster.listen-address="),
			sitetest.Start(t, lisbon.Home, "prometheus-"+run, nil, testprogram.Find(t, "prometheus"), "--config.file="+prometheus,
				"--storage.tsdb.path="+prometheusData, "--web.listen-address="+sitetest.FreeAddress(t),
				"--rules.alert.resend-delay=1s"),
		}
	}
	await := func(m *machine, what string, ok func(federation.Alert) bool) {
		t.Helper()
		natstest.Within(t, time.Minute, m.id+": "+what, func() bool {
			page, err := m.api[0].QueryAlerts(t.Context(), ask.QueryRequest{Query: "status:all title:SensorStopped"})
			return err == nil && slices.ContainsFunc(page.Items, ok)
		})
	}

	stopped.Store(1)
	running := start("first")
	chat.gets(t, "SensorStopped")
	for _, p := range running {
		p.Kill(t)
	}
	start("second")
	await(lisbon, "the alert has a second event", func(a federation.Alert) bool { return a.Occurrences > 1 })
	stopped.Store(0)
	await(lisbon, "the alert is resolved", func(a federation.Alert) bool { return a.Status == federation.Resolved })
	await(berlin, "the alert is resolved", func(a federation.Alert) bool { return a.Origin.Status == federation.Resolved })
	stopped.Store(1)
	natstest.Within(t, time.Minute, "the next outage notifies", func() bool { return len(chat.with("SensorStopped")) == 2 })
}
