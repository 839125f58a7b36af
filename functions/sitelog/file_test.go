package sitelog_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"log/slog"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
	"uuid"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/functions/sitelog"
	"github.com/auroramesh/auroramesh/internal/sitelog/filetransfer"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/logsync"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// attach uploads a file at a site, and adds an entry that names it to the alert with the given ID at this site.
func (s twoSites) attach(site federation.SiteID, id string, data []byte) ask.File {
	s.Helper()
	file, err := filetransfer.Write(s.Context(), s.clients[site], bytes.NewReader(data))
	if err != nil {
		s.Fatal(err)
	}
	_, err = s.stores[site].AppendEntry(s.Context(), site, id, time.Now(), func([]federation.Entry) (logdb.NewEntry, error) {
		body := federation.EvidenceBody{Name: "capture.pcap", SHA256: file.SHA256, Size: file.Size}
		return logdb.NewEntry{Kind: federation.EntryEvidence, Body: body}, nil
	})
	if err != nil {
		s.Fatal(err)
	}
	return file
}

func open(t *testing.T, client *function.Bus, sum string) ([]byte, error) {
	t.Helper()
	r, err := filetransfer.Open(t.Context(), client, sum)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(r)
}

func randomData(size int) []byte {
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{1}).Read(data) // always succeeds
	return data
}

func TestMissingFileIsFetchedFromItsAuthor(t *testing.T) {
	t.Parallel()
	s := start(t)
	data := randomData(ask.MaxFilePart + 3*federation.FileChunk + 5)
	file := s.attach("site-b", "copy", data)
	if _, err := open(t, s.clients["site-a"], file.SHA256); !fault.Is(err, fault.NotFound) {
		t.Errorf("a file without an entry: got %v, want that it is not found", err)
	}
	s.announce("site-a", "site-b")
	for range 2 { // the second time, from the database of site-a
		var got []byte
		natstest.Eventually(t, "site-a has the entry", func() (ok bool) {
			var err error
			got, err = open(t, s.clients["site-a"], file.SHA256)
			return err == nil
		})
		if !bytes.Equal(got, data) {
			t.Error("site-a returned other content")
		}
	}
	if size, err := s.stores["site-a"].FileSize(t.Context(), file.SHA256); err != nil || size != int64(len(data)) {
		t.Errorf("the file at site-a has %d bytes, %v", size, err)
	}
}

// startWithPeers runs site-a with peers that answer requests for files with the given functions. Site-b wrote the entry that names
// the file.
func startWithPeers(t *testing.T, data []byte, peers map[federation.SiteID]func(ask.PeerFileQuery) (ask.FileData, error)) (*function.Bus, string) {
	t.Helper()
	server, st, now := natstest.Start(t, "site-a"), storetest.Open(t), time.Now()
	for peer, answer := range peers {
		storetest.AddPeer(t, st, "site-a", peer, now)
		natstest.Run(t, natstest.Bus(t, server, peer, "sitelog"), function.Function{Name: "sitelog", Triggers: []function.Trigger{
			function.Reply(ask.PeerFile(ask.AnyPeer), func(_ context.Context, q ask.PeerFileQuery) (ask.FileData, error) { return answer(q) }),
		}})
	}
	alert := federation.NewAlert{Title: "Beacon", Source: "suricata", Severity: federation.High}.Alert(alertID, now)
	if _, _, err := st.RaiseAlert(t.Context(), alert, nil); err != nil {
		t.Fatal(err)
	}
	hash := sha256.Sum256(data)
	sum := hex.EncodeToString(hash[:])
	body, err := federation.Marshal(federation.EvidenceBody{Name: "capture.pcap", SHA256: sum, Size: int64(len(data))})
	if err != nil {
		t.Fatal(err)
	}
	e := federation.Entry{ID: uuid.New().String(), Site: "site-b", Kind: federation.EntryEvidence, About: federation.AboutAlert("site-a", alertID), Order: 1,
		At: now, TLP: federation.TLPAmber, Body: body}
	if _, err := st.StoreEntries(t.Context(), "site-a", "site-b", 0, logsync.EntriesPage{Entries: []federation.Entry{e}, Upto: 1}, now,
		func(federation.Entry, int64) error { return nil }); err != nil {
		t.Fatal(err)
	}
	bus := natstest.Bus(t, server, "site-a", "sitelog")
	natstest.Run(t, bus, sitelog.New(sitelog.Config{}, st, bus, prometheus.NewRegistry(), slog.New(slog.NewTextHandler(t.Output(), nil)), time.Now))
	return natstest.Bus(t, server, "site-a", "test"), sum
}

// serve answers requests for a file with the given content.
func serve(data []byte) func(ask.PeerFileQuery) (ask.FileData, error) {
	return func(q ask.PeerFileQuery) (ask.FileData, error) {
		from := min(q.Number*federation.FileChunk+q.Skip, len(data))
		return ask.FileData{Data: data[from:min(from+q.Length, len(data))], Size: int64(len(data))}, nil
	}
}

func TestWrongContentIsReplacedByThatOfAnotherSite(t *testing.T) {
	t.Parallel()
	for name, size := range map[string]int{"one chunk": 1000, "several chunks": 3*federation.FileChunk + 5} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			data := randomData(size)
			wrong := bytes.Clone(data)
			wrong[0]++
			client, sum := startWithPeers(t, data, map[federation.SiteID]func(ask.PeerFileQuery) (ask.FileData, error){"site-b": serve(wrong), "site-c": serve(data)})
			got, err := open(t, client, sum)
			if size > federation.FileChunk { // the wrong chunks were returned already, so the reader must notice it
				if err == nil || len(got) >= size {
					t.Errorf("got %d bytes, %v; want an error before the end", len(got), err)
				}
				got, err = open(t, client, sum)
			}
			if err != nil || !bytes.Equal(got, data) {
				t.Errorf("got %d bytes, %v; want those of site-c", len(got), err)
			}
		})
	}
}

func TestErrorNamesSitesThatWereAsked(t *testing.T) {
	t.Parallel()
	data := randomData(1000)
	client, sum := startWithPeers(t, data, map[federation.SiteID]func(ask.PeerFileQuery) (ask.FileData, error){
		"site-b": func(ask.PeerFileQuery) (ask.FileData, error) {
			return ask.FileData{}, fault.New(fault.NotFound, "lost")
		},
		"site-c": func(ask.PeerFileQuery) (ask.FileData, error) {
			return ask.FileData{}, fault.New(fault.TooMany, "busy")
		},
	})
	_, err := open(t, client, sum)
	if want := "Asked: site-b (does not have it), site-c (did not return it)"; !fault.Is(err, fault.Unavailable) || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}

// A peer gets a file only if it may have the alert to which the file is attached.
func TestFileIsNotGivenToPeerWhoseGateRejectsTheAlert(t *testing.T) {
	t.Parallel()
	s := start(t)
	file := s.attach("site-a", alertID, randomData(1000))
	request := func() error {
		_, err := function.Ask(t.Context(), s.clients["site-b"], "site-a", ask.PeerFile("site-b"),
			ask.PeerFileQuery{FileChunkQuery: ask.FileChunkQuery{SHA256: file.SHA256}, Length: 10})
		return err
	}
	if err := request(); err != nil {
		t.Errorf("with a gate that admits the alert: %v", err)
	}
	critical := federation.GateSetting{MinSeverity: federation.Critical}
	if _, err := s.stores["site-a"].SetGate(t.Context(), "site-b", federation.Outbound, critical, time.Now()); err != nil {
		t.Fatal(err)
	}
	if err := request(); !fault.Is(err, fault.NotFound) {
		t.Errorf("with a gate that rejects the alert: got %v, want that the file is not found", err)
	}
}
