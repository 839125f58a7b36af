package runner

import (
	"bytes"
	"io"
	"log/slog"
	"strings"
	"sync"
)

// Limits for the standard error of one call, in bytes.
const (
	maxLogged = 16 << 10
	maxTail   = 500
)

// boundedBuffer collects at most limit bytes. It calls onFull if it gets more.
type boundedBuffer struct {
	limit  int
	onFull func()
	data   []byte
	isFull bool
}

// Write implements [io.Writer].
func (b *boundedBuffer) Write(p []byte) (int, error) {
	if len(b.data)+len(p) > b.limit {
		b.isFull = true
		b.onFull()
		return 0, io.ErrShortWrite
	}
	b.data = append(b.data, p...)
	return len(p), nil
}

// errorLog logs the start of a program's standard error line by line, and keeps its end.
type errorLog struct {
	log     *slog.Logger
	secrets Secrets

	mu      sync.Mutex
	written int
	line    []byte // not logged yet
	tail    []byte
}

// Write implements [io.Writer].
func (l *errorLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	kept := maxTail + l.secrets.longest() // so that a secret is whole if a part of it is in the tail
	l.tail = append(l.tail, p[max(0, len(p)-kept):]...)
	l.tail = l.tail[max(0, len(l.tail)-kept):]
	for part := range bytes.Lines(p[:min(len(p), max(0, maxLogged-l.written))]) {
		if l.line = append(l.line, part...); part[len(part)-1] == '\n' {
			l.logLine()
		}
	}
	l.written += len(p)
	return len(p), nil
}

func (l *errorLog) logLine() {
	if text := bytes.TrimRight(l.line, "\r\n"); len(text) > 0 {
		l.log.Info("standard error", "line", l.secrets.hide(string(text)))
	}
	l.line = l.line[:0]
}

// finish ends a call, and returns the end of its standard error as one line.
func (l *errorLog) finish() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.logLine()
	tail := l.secrets.hide(string(l.tail))
	tail = strings.Join(strings.Fields(strings.ToValidUTF8(tail[max(0, len(tail)-maxTail):], "")), " ")
	if l.written > maxTail {
		tail = "…" + tail
	}
	if l.written > maxLogged {
		l.log.Warn("standard error is too long for the log", "omitted_bytes", l.written-maxLogged)
	}
	l.written, l.tail = 0, nil
	return tail
}
