package e2e_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"database/sql"
	"encoding/hex"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/identity"
)

// attach writes a file with random content and attaches it to an alert at site i.
func (m mesh) attach(t *testing.T, i int, alertID string, size int, flags ...string) (content []byte, sum string) {
	t.Helper()
	content = make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(i), byte(size)}).Read(content) // always succeeds
	path := filepath.Join(t.TempDir(), "beacon.pcap")
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	args := append([]string{"alerts", "attach", alertID, path, "--api-base=" + m.Sites[i].API}, flags...)
	out := command(t, args...)
	hash := sha256.Sum256(content)
	sum = hex.EncodeToString(hash[:])
	if !strings.Contains(out, "beacon.pcap") || !strings.Contains(out, sum) {
		t.Errorf("attaching printed %s", out)
	}
	return content, sum
}

// hasEntry waits until the timeline of an alert at site i names a file.
func (m mesh) hasEntry(t *testing.T, i int, alertID, sum string) {
	t.Helper()
	natstest.Eventually(t, "the timeline names the file "+sum, func() bool {
		timeline, err := m.api[i].Timeline(t.Context(), alertID)
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range timeline.Items {
			if strings.Contains(string(e.Body), sum) {
				return true
			}
		}
		return false
	})
}

// trusting is a keyring that accepts every signature.
type trusting struct{}

func (trusting) Verify(context.Context, string, identity.Proof, identity.Statement, bool) error {
	return nil
}

func (trusting) VerifyAll(_ context.Context, all []identity.Claim, _ bool) []error {
	return make([]error, len(all))
}

func TestEvidenceTravelsToTheSitesThatMayHaveIt(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	m := start(t, meshtest.Options{})
	a := m.raise(t, 0, alert("with evidence", federation.High))
	copied := m.arrives(t, 1, a.Title)[0]
	a0, a1 := "--api-base="+m.Sites[0].API, "--api-base="+m.Sites[1].API

	content, sum := m.attach(t, 1, copied.ID, 3<<20+5, "--text=the traffic of ws-1")
	m.hasEntry(t, 0, a.ID, sum)
	saved := filepath.Join(t.TempDir(), "saved.pcap")
	command(t, "files", "get", sum, "-o", saved, a0)
	if got, err := os.ReadFile(saved); err != nil || !bytes.Equal(got, content) {
		t.Errorf("site-a returned %d bytes, %v; want the %d attached at site-b", len(got), err, len(content))
	}

	// The disk of site-b damages another file.
	_, damaged := m.attach(t, 1, copied.ID, 1<<20)
	m.hasEntry(t, 0, a.ID, damaged)
	db, err := sql.Open("sqlite", databaseFile(m.Sites[1])+"?_pragma=busy_timeout(10000)")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := db.Close(); err != nil {
			t.Error(err)
		}
	})
	if _, err := db.ExecContext(t.Context(), `UPDATE file_chunks SET data = zeroblob(65536) WHERE number = 7 AND file_id = (SELECT id FROM files WHERE sha256 = ?)`, damaged); err != nil {
		t.Fatal(err)
	}
	wrong := filepath.Join(t.TempDir(), "wrong.pcap")
	if code, out := run(t, nil, "files", "get", damaged, "-o", wrong, a0).finish(t); code != fault.Unavailable.ExitCode() {
		t.Errorf("downloading a damaged file ended with %d: %s", code, out)
	}
	if _, err := os.Stat(wrong); err == nil {
		t.Error("the damaged file was saved")
	}

	// Site-b may not have an entry about this file, even if it learns the SHA-256.
	_, secret := m.attach(t, 0, a.ID, 1000, "--this-site-only")
	if code, out := run(t, nil, "files", "get", secret, a1).finish(t); code != fault.NotFound.ExitCode() {
		t.Errorf("downloading a file of another site ended with %d: %s", code, out)
	}
	speaker := m.speaker(t, 1)
	speaker.SetKeys(m.key(t, 1), trusting{})
	q := ask.PeerFileQuery{FileChunkQuery: ask.FileChunkQuery{SHA256: secret}, Length: 1000}
	for sha256, want := range map[string]fault.Code{sum: "", secret: fault.NotFound} {
		q.SHA256 = sha256
		if got, err := askWithinLimit(t, speaker, "site-a", ask.PeerFile("site-b"), q); (err == nil) != (want == "") || err != nil && !fault.Is(err, want) {
			t.Errorf("site-a gave %d bytes to site-b, %v; want the error %q", len(got.Data), err, want)
		}
	}
}

func TestUploadAboveLimitForAllFilesIsRejected(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	m := start(t, meshtest.Options{Settings: []string{"FILES_MAX_MB=1"}})
	upload := func(letter string) error {
		_, err := m.api[0].UploadFile(t.Context(), strings.NewReader(strings.Repeat(letter, 600_000)), 600_000)
		return err
	}
	must(0, upload("a"))(t)
	if err := upload("b"); err == nil || !strings.Contains(err.Error(), "FILES_MAX_MB") {
		t.Errorf("got %v, want an error that names the setting", err)
	}
	// A scrape omits the metric if the database does not answer within a second.
	natstest.Eventually(t, "a metric has the size of the stored file",
		func() bool { return strings.Contains(metrics(t, m.Sites[0].API), " 600000\n") })
}
