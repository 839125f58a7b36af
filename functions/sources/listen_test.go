//go:build linux

package sources_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"io"
	"math/big"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/internal/testkit/testprogram"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// writeCertificate writes NAME.crt and NAME.key. The certificate is for NAME.example, and is its own authority.
func (s *site) writeCertificate(name string) {
	s.t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		s.t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name + ".example"}, DNSNames: []string{name + ".example"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour), IsCA: true, BasicConstraintsValid: true,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		s.t.Fatal(err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		s.t.Fatal(err)
	}
	write(s.t, s.path(name+".crt"), string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})))
	write(s.t, s.path(name+".key"), string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})))
}

// send writes a text to a listener, as soon as there is one.
func send(t *testing.T, network, address, text string) {
	t.Helper()
	var conn net.Conn
	natstest.Eventually(t, "something listens at "+address, func() bool {
		var err error
		conn, err = net.Dial(network, address)
		return err == nil
	})
	defer conn.Close()
	if _, err := io.WriteString(conn, text); err != nil {
		t.Fatal(err)
	}
}

// The templates of rsyslog for RFC 3164 and RFC 5424.
const (
	traditional = `template="RSYSLOG_TraditionalForwardFormat"`
	protocol23  = `template="RSYSLOG_SyslogProtocol23Format"`
)

func TestRsyslogDeliversOverEachTransportWithBothHeadersAndFramings(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	rsyslogd, host := testprogram.Find(t, "rsyslogd"), freeHost()
	s := newSite(t, strings.ReplaceAll(`{name: udp, syslog: "udp://HOST:19514"}, {name: tcp, syslog: "tcp://HOST:19514"},
		{name: tls, syslog: "tls://HOST:19515", cert_file: site.crt, key_file: site.key, client_ca_file: relay.crt}`, "HOST", host))
	s.writeCertificate("site")
	s.writeCertificate("relay")
	const secure = `protocol="tcp" port="19515" StreamDriver="gtls" StreamDriverMode="1" StreamDriverAuthMode="x509/name"
		StreamDriverPermittedPeers="site.example" `
	routes := []string{
		`protocol="udp" port="19514" ` + traditional, `protocol="udp" port="19514" ` + protocol23,
		`protocol="tcp" port="19514" ` + traditional, `protocol="tcp" port="19514" TCP_Framing="octet-counted" ` + protocol23,
		secure + traditional, secure + `TCP_Framing="octet-counted" ` + protocol23,
	}
	conf := fmt.Sprintf(`global(workDirectory=%q DefaultNetstreamDriverCAFile=%q DefaultNetstreamDriverCertFile=%q
		DefaultNetstreamDriverKeyFile=%q)
		module(load="imtcp") input(type="imtcp" address=%q port="19516")`+"\n",
		s.dir, s.path("site.crt"), s.path("relay.crt"), s.path("relay.key"), host)
	var messages string
	n := 0
	for i, route := range routes {
		conf += fmt.Sprintf(`if $programname == "route%d" then action(type="omfwd" target=%q action.resumeRetryCount="-1"
			action.resumeInterval="1" %s)`+"\n", i, host, route)
		for _, record := range []string{
			"CEF:0|Example|Firewall|1.0|77|Alert %d|8|src=203.0.113.7 dst=10.0.0.5",
			"LEEF:1.0|Example|Firewall|1.0|Alert %d|sev=8\tsrc=203.0.113.7\tdst=10.0.0.5",
			`{"event_type":"alert","src_ip":"203.0.113.7","dest_ip":"10.0.0.5","alert":{"signature":"Alert %d","severity":1}}`,
		} {
			n++
			messages += fmt.Sprintf("<134>%s fw-1 route%d[7]: "+record+"\n", time.Now().UTC().Format(time.Stamp), i, n)
		}
	}
	write(t, s.path("rsyslog.conf"), conf)
	s.start("alertintake", "sources")
	for _, name := range []string{"udp", "tcp", "tls"} {
		s.awaitState(name, federation.SourceOK)
	}
	sitetest.Start(t, s.dir, "rsyslogd", []string{"TZ=UTC"}, rsyslogd, "-n", "-f", s.path("rsyslog.conf"), "-i", s.path("pid"))
	send(t, "tcp", host+":19516", messages)
	for title, a := range s.awaitAlerts(1, n) {
		if a.Severity != federation.High || !slices.Contains(a.AffectedAssets, "10.0.0.5") ||
			!slices.Contains(a.IOCs, federation.IOC{Type: federation.IP, Value: "203.0.113.7"}) {
			t.Errorf("%s is %+v", title, a)
		}
	}

	// The error of this handshake comes after the client has finished its part.
	if conn, err := tls.Dial("tcp", host+":19515", &tls.Config{InsecureSkipVerify: true}); err == nil {
		defer conn.NetConn().Close()
	}
	natstest.Eventually(t, "the sender without a certificate is rejected", func() bool {
		return slices.ContainsFunc(s.rejected("tls"), func(r federation.RejectedRecord) bool {
			return strings.Contains(r.Reason, "didn't provide a certificate")
		})
	})
}

func TestSyslogWaitsForSiteAndChangesOnlyItsOwnAlerts(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	address := freeHost() + ":19514"
	s := newSite(t, "{name: fw, syslog: 'tcp://"+address+"', only: [CEF, '{'], timezone: Asia/Tokyo}, {name: edr, file: edr.log}")
	const incident = `{"title":"Alert 4","source":"edr","severity":"high","external_id":"7"`
	s.appendTo("edr.log", incident+"}\n")
	s.start("sources")
	s.start("sources") // it cannot listen at the same port, which is no problem of the source
	send(t, "tcp", address, "<134>Jan  2 2026 09:00:00 fw-1 "+cef(1)+"\n<30>sshd: session opened\n<1>CEF broken\n"+cef(2)+" msg=caf\xe9\n")
	s.await("fw", "the records wait", func(o federation.SourceStatus) bool { return strings.Contains(o.Problem, "alertintake") })
	s.start("alertintake")
	s.await("fw", "it has counted each message", func(o federation.SourceStatus) bool {
		return o.State == federation.SourceRejecting && o.New+o.Known == 2 && o.Skipped == 1 && o.Rejected == 1
	})
	if at := s.awaitAlerts(1, 2)["Alert 1"].ObservedAt; at == nil || !at.Equal(time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC)) {
		t.Errorf("the alert was observed at %v", at)
	}
	if got := s.rejected("fw"); len(got) != 1 || got[0].Text != "<1>CEF broken" || !strings.HasPrefix(got[0].Where, "from 127.") {
		t.Errorf("the rejected records are %+v", got)
	}
	s.awaitAlerts(4, 4)
	send(t, "tcp", address, incident+`,"closed":true}`+"\n"+cef(3)+"\n")
	if s.awaitAlerts(3, 4)["Alert 4"].IsClosed() {
		t.Error("a message of syslog has closed the alert of another source")
	}
}

func TestListenerReportsOccupiedPortAndStartsWhenItIsFree(t *testing.T) {
	t.Parallel()
	address := freeHost() + ":19514"
	other, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	s := newSite(t, "{name: fw, syslog: 'tcp://"+address+"'}")
	s.start("alertintake", "sources")
	if got := s.awaitState("fw", federation.SourceFailing); !strings.Contains(got.Problem, "address already in use") {
		t.Errorf("got %+v", got)
	}
	other.Close()
	s.awaitState("fw", federation.SourceOK)
	send(t, "tcp", address, cef(1))
	s.awaitAlerts(1, 1)
}

func TestAlertmanagerRaisesAndResolvesAlertsWithItsKey(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	program, address := testprogram.Find(t, "alertmanager", "prometheus-alertmanager"), freeHost()+":19514"
	s := newSite(t, "")
	s.environ["HTTP_AUTH"] = "required"
	key, err := access.Make(access.NewKey{Name: "alertmanager", Scopes: []access.Scope{access.AlertsRaise}}, "test", time.Now())
	if err == nil {
		err = s.store.CreateKey(t.Context(), key.Key, access.Hash(key.Secret))
	}
	if err != nil {
		t.Fatal(err)
	}
	running, _ := s.start("access", "alertintake", "sources", "gateway")
	write(t, s.path("key"), key.Secret)
	write(t, s.path("alertmanager.yaml"), fmt.Sprintf(`
route: {receiver: auroramesh, group_wait: 0s, group_interval: 1s}
receivers:
  - name: auroramesh
    webhook_configs:
      - url: http://%s/api/v1/ingest
        http_config:
          basic_auth: {username: alertmanager, password_file: %q}`, running.Addr(), s.path("key")))
	sitetest.Start(t, s.dir, "alertmanager", []string{}, program, "--config.file="+s.path("alertmanager.yaml"),
		"--storage.path="+s.path("data"), "--web.listen-address="+address, "--cluster.listen-address=")
	started := time.Now().Add(-time.Minute).UTC().Format(time.RFC3339)
	fire := func(until time.Time) {
		body := fmt.Sprintf(`[{"labels":{"alertname":"Alert 1","severity":"critical","instance":"db-1"},"startsAt":%q,"endsAt":%q}]`,
			started, until.UTC().Format(time.RFC3339))
		natstest.Eventually(t, "Alertmanager accepts the alert", func() bool {
			response, err := http.Post("http://"+address+"/api/v2/alerts", "application/json", strings.NewReader(body))
			return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK
		})
	}
	fire(time.Now().Add(time.Hour))
	if a := s.awaitAlerts(1, 1)["Alert 1"]; a.Severity != federation.Critical || !slices.Contains(a.AffectedAssets, "db-1") {
		t.Errorf("got %+v", a)
	}
	// Alertmanager resolves only an alert whose delivery it has noted.
	natstest.Eventually(t, "Alertmanager has the response", func() bool {
		response, err := http.Get("http://" + address + "/metrics")
		if err != nil {
			return false
		}
		defer response.Body.Close()
		text, err := io.ReadAll(response.Body)
		count := func(name string) string {
			_, rest, _ := strings.Cut(string(text), "\nalertmanager_notification_requests_"+name+`{integration="webhook"`)
			line, _, _ := strings.Cut(rest, "\n")
			return line
		}
		return err == nil && count("total") != count("failed_total")
	})
	fire(time.Now().Add(-time.Second))
	natstest.Eventually(t, "the alert is resolved", func() bool { return s.alerts()["Alert 1"].IsClosed() })
	s.await("key:alertmanager", "the key has its records", func(o federation.SourceStatus) bool {
		return o.State == federation.SourceOK && !o.LastRecordAt.IsZero()
	})
}
