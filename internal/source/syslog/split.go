package syslog

import (
	"bytes"
	"iter"
	"regexp"
)

const lineBreaks = "\r\n\x00"

// messageStart matches the start of a line that is a message: a priority, a time, or an event of CEF, LEEF or Snort
// that is not inside JSON.
var messageStart = regexp.MustCompile(`^(?:<[0-9]{1,3}>|[A-Z][a-z]{2} +[0-9]{1,2} (?:[0-9]{4} )?[0-9]{2}:|` +
	`(?:1 )?[0-9]{4}-[0-9]{2}-[0-9]{2}T|[^"]*(?:\b(?:CEF|LEEF): ?[0-9.]+\||\[[0-9]+:[0-9]+:[0-9]+\] ))`)

// beginsMessage reports whether the text after a line break is another message, and does not continue the text before.
func beginsMessage(before, after []byte) bool {
	if end := bytes.IndexAny(after, lineBreaks); end >= 0 {
		after = after[:end]
	}
	if bytes.HasSuffix(before, []byte("}")) && bytes.Contains(after, []byte("{")) { // inside JSON, a comma is between them
		return !bytes.ContainsAny(bytes.TrimSpace(after)[:1], ",]}")
	}
	return messageStart.Match(after)
}

// split returns the messages in a datagram or frame. Some senders put several into one, each on its own line. Other
// lines, such as those of indented JSON, stay a part of their message.
func (m Message) split() iter.Seq[Message] {
	return func(yield func(Message) bool) {
		for end := 0; m.Err == nil; {
			n := bytes.IndexAny(m.Text[end:], lineBreaks)
			if n < 0 {
				break
			}
			before, after := m.Text[:end+n], bytes.TrimLeft(m.Text[end+n:], lineBreaks)
			if end = len(m.Text) - len(after); !beginsMessage(before, after) {
				continue
			}
			if one := (Message{From: m.From, Text: before}); !one.isBlank() && !yield(one) {
				return
			}
			m.Text, end = after, 0
		}
		if !m.isBlank() {
			yield(m)
		}
	}
}
