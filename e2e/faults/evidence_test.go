//go:build linux

package faults_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"time"
	"uuid"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// evidenceSize is the size of the attached files in bytes. They have two chunks.
const evidenceSize = 100_000

// attached is a file that a site has accepted, together with the entry that names it.
type attached struct {
	sha256 string
	// mayBeLost is set if the site has restored an older database. A file that nobody had opened elsewhere is then lost.
	mayBeLost bool
}

// evidence attaches a file to an alert or a case every two seconds until ctx ends, and opens one that another site has
// attached.
func (l *load) evidence(ctx context.Context, n *node) {
	for i := 0; backoff.Sleep(ctx, l.scaled(2*time.Second)) == nil; i++ {
		if sha256, err := l.attach(context.WithoutCancel(ctx), n, i%2 == 0); err == nil {
			l.mu.Lock()
			l.attached[n.id] = append(l.attached[n.id], attached{sha256: sha256})
			l.mu.Unlock()
		}
		if known := l.files(); len(known) > 0 {
			_ = open(ctx, n, known[l.draw(len(known))].sha256) // it may fail during a fault
		}
	}
}

// attach uploads a new file and adds an entry that names it.
func (l *load) attach(ctx context.Context, n *node, toCase bool) (sha256 string, err error) {
	content := bytes.Repeat([]byte(uuid.New().String()), evidenceSize/36+1)[:evidenceSize]
	f, err := n.api.UploadFile(ctx, bytes.NewReader(content), evidenceSize)
	if err != nil {
		return "", err
	}
	id, body := uuid.New().String(), &federation.EvidenceBody{Name: "beacon.pcap", SHA256: f.SHA256, Size: f.Size}
	if toCase {
		page, err := n.api.Cases(ctx, ask.CaseQuery{})
		if err != nil || len(page.Items) == 0 {
			return "", errors.Join(err, errors.New("there is no open case"))
		}
		_, err = n.api.AppendToCase(ctx, page.Items[l.draw(len(page.Items))].ID, ask.CaseInput{ID: id, Kind: federation.EntryEvidence, File: body})
		return f.SHA256, l.accept(n, id, err)
	}
	alerts, err := l.newest(ctx, n)
	if err != nil || len(alerts) == 0 {
		return "", errors.Join(err, errors.New("there is no alert"))
	}
	_, err = n.api.AppendTimeline(ctx, alerts[l.draw(len(alerts))].ID,
		ask.TimelineInput{ID: id, Kind: federation.EntryEvidence, File: body})
	return f.SHA256, l.accept(n, id, err)
}

// accept records an entry that a site has accepted, unless err is set.
func (l *load) accept(n *node, id string, err error) error {
	if err == nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.noted[n.id] = append(l.noted[n.id], id)
	}
	return err
}

// files returns all attached files.
func (l *load) files() (all []attached) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, of := range l.attached {
		all = append(all, of...)
	}
	return all
}

// open downloads a file. The client checks its SHA-256.
func open(ctx context.Context, n *node, sha256 string) error {
	f, err := n.api.OpenFile(ctx, sha256)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, f)
	return errors.Join(err, f.Close())
}

// openFiles opens every attached file at every site that has an entry about it.
func (m *mesh) openFiles() {
	m.t.Helper()
	hasNoEntry := func(err error) bool { return strings.Contains(err.Error(), "no entry that names it") }
	opened, lost, end := 0, 0, time.Now().Add(settling)
	for _, f := range m.load.files() {
		for _, n := range m.sites {
			err := open(m.t.Context(), n, f.sha256)
			for err != nil && !hasNoEntry(err) && !f.mayBeLost && time.Now().Before(end) { // a busy site may not return it in time
				m.fatal(backoff.Sleep(m.t.Context(), 500*time.Millisecond))
				err = open(m.t.Context(), n, f.sha256)
			}
			switch {
			case err == nil:
				opened++
			case hasNoEntry(err):
			case f.mayBeLost:
				lost++
			default:
				m.t.Errorf("opening a file at %s: %v", n.id, err)
			}
		}
	}
	m.t.Logf("%d files opened; %d could not be opened, because the site that attached them has restored an older database", opened, lost)
}
