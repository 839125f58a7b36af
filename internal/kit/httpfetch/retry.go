package httpfetch

import (
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"time"
)

const (
	maxAttempts = 6
	// The first pause after a fault, and for a busy server that names none. They double with each attempt.
	faultPause = 100 * time.Millisecond
	busyPause  = time.Second
	// maxPause is the longest pause between attempts. If the server asks for a longer one, the request fails.
	maxPause = 2 * time.Minute
)

var errIncomplete = errors.New("the response is incomplete")

// pauseAfter returns the pause after a failed attempt, counted from 1. ok is false if it was the last one.
func (c Client) pauseAfter(err error, attempt int) (pause time.Duration, ok bool) {
	switch status, isStatus := errors.AsType[*StatusError](err); {
	case attempt == maxAttempts:
		return 0, false
	case isStatus && status.hasPause:
		return status.Pause, status.Pause <= maxPause
	case isStatus && status.IsBusy():
		return busyPause << (attempt - 1), true
	default:
		return faultPause << (attempt - 1), !c.StopsAtFault && isTemporaryFault(err)
	}
}

// isTemporaryFault reports whether an error is a broken connection, or a fault of a server that has asked for no pause.
func isTemporaryFault(err error) bool {
	if status, ok := errors.AsType[*StatusError](err); ok {
		return !status.IsBusy() && slices.Contains([]int{
			http.StatusInternalServerError, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout,
		}, status.Code)
	}
	if failed, ok := errors.AsType[*net.OpError](err); ok {
		return failed.Op == "read" || failed.Op == "write"
	}
	return errors.Is(err, errIncomplete) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}
