package natstest

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/stream"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// FailWrite makes a write to the dead letter stream of a site fail, as on a full disk. Then it removes the cause of the
// failure. The server still rejects all writes to this stream until it restarts.
func FailWrite(t testing.TB, s *server.Server, bus *function.Bus) {
	t.Helper()
	site := bus.Site().ID
	if _, err := bus.JetStream().CreateOrUpdateStream(t.Context(), stream.DeadLetters(site)); err != nil {
		t.Fatal(err)
	}
	dirs, err := filepath.Glob(filepath.Join(s.StoreDir(), "*", "streams", subject.DeadLetterStream(site), "msgs"))
	if err != nil || len(dirs) != 1 {
		t.Fatalf("the stream has the directories %q: %v", dirs, err)
	}
	dir := dirs[0]
	if err := os.Rename(dir, dir+".away"); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(dir, nil, 0o600); err != nil { // the server cannot create a block below a file
		t.Fatal(err)
	}
	Eventually(t, "the current block is full and a write fails", func() bool {
		if err := bus.Conn().Publish(subject.DeadLetter(site, "test"), make([]byte, 900_000)); err != nil {
			t.Fatal(err)
		}
		return stream.CheckWrites(t.Context(), bus.JetStream(), site) != nil
	})
	if err := os.Remove(dir); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(dir+".away", dir); err != nil {
		t.Fatal(err)
	}
}
