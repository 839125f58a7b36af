package gateway_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"mime/multipart"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/functions/gateway"
	"github.com/auroramesh/auroramesh/functions/sitelog"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// newSiteWithFiles starts a site that stores files in a database.
func newSiteWithFiles(t *testing.T) *site {
	t.Helper()
	s := newWholeSite(t)
	bus := natstest.Bus(t, s.nats, identity.ID, "sitelog")
	natstest.Run(t, bus, sitelog.New(sitelog.Config{}, storetest.Open(t), bus, prometheus.NewRegistry(), s.log.logger(), time.Now))
	return s
}

func TestFileIsDownloadedAsItWasUploaded(t *testing.T) {
	s := newSiteWithFiles(t)
	content := strings.Repeat("<script>alert(1)</script>\x00\xff", 40_000) // more than one part
	hash := sha256.Sum256([]byte(content))
	sum := hex.EncodeToString(hash[:])
	r := s.do(t, "POST", "/api/v1/files", content, "Content-Type", "text/html")
	if f := decode[ask.File](t, r); r.status != http.StatusCreated || f.SHA256 != sum || f.Size != int64(len(content)) {
		t.Fatalf("uploading: %d %s", r.status, r.body)
	}
	for path, name := range map[string]string{
		"/api/v1/files/" + sum:                         "attachment; filename=" + sum,
		"/api/v1/files/" + sum + "?name=b%C3%BCro.htm": "attachment; filename*=utf-8''b%C3%BCro.htm",
		"/files/" + sum + "?name=%22%3B.htm":           `attachment; filename="\";.htm"`,
	} {
		r := s.do(t, "GET", path, "")
		h := r.header
		if r.status != http.StatusOK || string(r.body) != content || h.Get("Content-Disposition") != name ||
			h.Get("Content-Type") != "application/octet-stream" || h.Get("X-Content-Type-Options") != "nosniff" {
			t.Errorf("%s: %d with %d bytes and the headers %v", path, r.status, len(r.body), h)
		}
	}
	s.do(t, "HEAD", "/api/v1/files/"+sum, "")
	counts := map[string]int{}
	for _, record := range s.audited() {
		counts[record]++
	}
	want := map[string]int{
		"local POST /api/v1/files 201 /api/v1/files/" + sum:         1,
		"local GET /api/v1/files/{sha256} 200 /api/v1/files/" + sum: 2,
		"local GET /files/{sha256} 200 /files/" + sum:               1,
	}
	if diff := cmp.Diff(want, counts); diff != "" {
		t.Errorf("audit log (-want +got):\n%s", diff)
	}
}

func TestErrorsOfFilesNameTheReason(t *testing.T) {
	s := newSiteWithFiles(t)
	none := strings.Repeat("0", 64)
	for _, c := range []struct {
		method, path, body, header, value string
		status                            int
		want                              string
	}{
		{"POST", "/api/v1/files", "x", "Content-Type", "multipart/form-data; boundary=x", 415, "curl --data-binary @FILE"},
		{"POST", "/api/v1/files", "x", "Content-Encoding", "gzip", 415, "no encoding"},
		{"POST", "/api/v1/files", strings.Repeat("x", federation.MaxFile+1), "Content-Type", "text/plain", 413, "larger than 64 MB"},
		{"GET", "/api/v1/files/" + none, "", "Accept", "*/*", 404, "this site has no file " + none},
		{"GET", "/api/v1/files/abc", "", "Accept", "*/*", 422, "64 lower-case hexadecimal digits"},
		{"GET", "/api/v1/files/" + none + "?name=..%2Fx", "", "Accept", "*/*", 422, "without its folder"},
		{"GET", "/files/" + none, "", "Accept", "text/html", 404, "This site has no file"},
	} {
		if r := s.do(t, c.method, c.path, c.body, c.header, c.value); r.status != c.status || !bytes.Contains(r.body, []byte(c.want)) {
			t.Errorf("%s %s: %d %.300s, want %d with %q", c.method, c.path, r.status, r.body, c.status, c.want)
		}
	}
}

func TestFormAttachesFileWithoutScript(t *testing.T) {
	s := newSiteWithFiles(t)
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	for name, value := range map[string]string{"id": "alert-1", "back": "/alerts/alert-1", "text": "the traffic"} {
		if err := form.WriteField(name, value); err != nil {
			t.Fatal(err)
		}
	}
	file, err := form.CreateFormFile("file", `C:\evidence\beacon.pcap`)
	if err == nil {
		_, err = file.Write(bytes.Repeat([]byte("x"), 2*gateway.MaxBody))
	}
	if err != nil {
		t.Fatal(err)
	}
	if err := form.Close(); err != nil {
		t.Fatal(err)
	}
	r := s.do(t, "POST", "/alerts/evidence", body.String(), "Content-Type", form.FormDataContentType())
	if r.status != http.StatusSeeOther || r.header.Get("Location") != "/alerts/alert-1" {
		t.Errorf("got %d to %q: %.500s", r.status, r.header.Get("Location"), r.body)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.appended) != 1 || s.appended[0].File == nil || s.appended[0].File.Name != "beacon.pcap" || s.appended[0].File.Text != "the traffic" {
		t.Errorf("entries: %+v", s.appended)
	}
}

func TestUploadFormWithManyFieldsIsRejected(t *testing.T) {
	s := newWholeSite(t)
	form := strings.Repeat("--b\r\nContent-Disposition: form-data; name=\"text\"\r\n\r\nx\r\n", 11) + "--b--\r\n"
	r := s.do(t, http.MethodPost, "/alerts/evidence", form, "Content-Type", "multipart/form-data; boundary=b",
		"Aurora-Person", "ana")
	if r.status != http.StatusRequestEntityTooLarge {
		t.Errorf("got %d", r.status)
	}
}
