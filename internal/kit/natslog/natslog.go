// Package natslog writes the log of an embedded NATS server to a structured log.
package natslog

import (
	"context"
	"fmt"
	"log/slog"
	"regexp"

	"github.com/auroramesh/auroramesh/internal/kit/natsprivate"
)

// Logger implements the logger of a NATS server. Notices have the level debug, and errors have the level warn, because
// the server continues after them.
type Logger struct {
	Log *slog.Logger
	// Warnings is the level for the warnings of the server.
	Warnings slog.Level
	// Skip reports whether to omit a line from the log. It may be nil.
	Skip func(line string) bool
	// OnNotice receives the notices, OnError the errors, and OnFatal those after which the server cannot work. Each may
	// be nil.
	OnNotice, OnError, OnFatal func(line string)
}

func (l Logger) write(level slog.Level, notify func(string), format string, v []any) {
	line := fmt.Sprintf(format, v...)
	if l.Skip == nil || !l.Skip(line) {
		l.Log.Log(context.Background(), level, "NATS server log", "line", line)
	}
	if notify != nil {
		notify(line)
	}
}

// Noticef logs a notice.
func (l Logger) Noticef(format string, v ...any) { l.write(slog.LevelDebug, l.OnNotice, format, v) }

// Warnf logs a warning.
func (l Logger) Warnf(format string, v ...any) { l.write(l.Warnings, nil, format, v) }

// Errorf logs an error.
func (l Logger) Errorf(format string, v ...any) { l.write(slog.LevelWarn, l.OnError, format, v) }

// Fatalf logs an error after which the server cannot work.
func (l Logger) Fatalf(format string, v ...any) { l.write(slog.LevelError, l.OnFatal, format, v) }

// Debugf logs a debug message.
func (l Logger) Debugf(format string, v ...any) { l.write(slog.LevelDebug, nil, format, v) }

// Sent is the message of the log lines of [Logger.Tracef].
const Sent = "message sent to a site"

var sentToLeafnode = regexp.MustCompile(
	`^\S+` + natsprivate.TraceLeafnode + `:\d+ - [^\[]*` + natsprivate.TraceSent + `\[[LH]MSG (\S+)`)

// Tracef logs the subject of each message that the server sends to a leafnode. It drops the rest of the trace, which
// has the content of alerts.
func (l Logger) Tracef(format string, v ...any) {
	if m := sentToLeafnode.FindStringSubmatch(fmt.Sprintf(format, v...)); m != nil {
		l.Log.Info(Sent, "subject", m[1])
	}
}
