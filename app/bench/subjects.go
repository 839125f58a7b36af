package bench

import (
	"bytes"
	"encoding/json"
	"strings"
	"sync"

	"github.com/auroramesh/auroramesh/internal/kit/natslog"
)

// subjectCounter counts the messages in the log of a traced site by [subjectPattern].
type subjectCounter struct {
	mu     sync.Mutex
	rest   []byte // an incomplete line
	counts map[string]float64
}

// Write implements [io.Writer].
func (c *subjectCounter) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.rest = append(c.rest, p...)
	end := bytes.LastIndexByte(c.rest, '\n') + 1
	for text := range bytes.Lines(c.rest[:end]) {
		var line struct{ Msg, Subject string }
		if json.Unmarshal(text, &line) == nil && line.Msg == natslog.Sent && c.counts != nil {
			c.counts[subjectPattern(line.Subject)]++
		}
	}
	c.rest = c.rest[end:]
	return len(p), nil
}

// reset begins a count, and returns the previous one.
func (c *subjectCounter) reset() map[string]float64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	counts := c.counts
	c.counts = map[string]float64{}
	return counts
}

// subjectPattern returns a subject with wildcards for its sites and its unique parts.
func subjectPattern(subject string) string {
	switch {
	case strings.HasPrefix(subject, "_INBOX.") && strings.Contains(subject, ".pull."):
		return "_INBOX.*.*.pull.>"
	case strings.HasPrefix(subject, "_INBOX."):
		return "_INBOX.>"
	}
	tokens := strings.Split(subject, ".")
	for i, token := range tokens {
		if strings.Trim(token, "0123456789") == "" {
			return strings.Join(tokens[:i], ".") + ".>"
		}
		if strings.Contains(token, "site-") {
			tokens[i] = "*"
		}
	}
	return strings.Join(tokens, ".")
}
