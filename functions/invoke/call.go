package invoke

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/auroramesh/auroramesh/fn"
	"github.com/auroramesh/auroramesh/internal/store/functiondb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	// headerTimeout tells a function the time limit of its call, in milliseconds.
	headerTimeout = "Aurora-Timeout-Ms"
	// After a failed attempt, the pause doubles from minRetry up to maxRetry.
	minRetry, maxRetry = time.Second, 5 * time.Minute
	maxError           = 1000 // characters
	// demandExpiry is how long a call on demand waits for its start. A person does not expect its effect much later.
	demandExpiry = 2 * time.Minute
)

// call makes one attempt.
func (v invoker) call(ctx context.Context, f federation.OwnFunction, j job) functiondb.Attempt {
	a := functiondb.Attempt{Call: j.call, TLP: j.event.TLP}
	if j.event.Alert != nil {
		a.Seen = new(j.event.Alert.Seen())
	}
	if j.withheld != "" {
		a.State, a.Error = federation.CallWithheld, j.withheld
		return a
	}
	if a.IsDemand() && v.now().Sub(j.event.Time) > demandExpiry {
		a.State, a.Error = federation.CallExpired, "the function was busy for "+demandExpiry.String()+", and was not called"
		return a
	}
	data, err := federation.Marshal(j.event)
	if err != nil {
		return failed(a, fmt.Errorf("encoding the event: %w", err))
	}
	limited, cancel := context.WithTimeout(ctx, f.Timeout())
	defer cancel()
	conn := v.bus.Conn()
	reconnects := conn.Stats().Reconnects
	start := time.Now()
	answer, err := conn.RequestMsgWithContext(limited, &nats.Msg{
		Subject: v.subjectOf(f.Name), Data: data,
		Header: nats.Header{headerTimeout: {strconv.FormatInt(f.Timeout().Milliseconds(), 10)}},
	})
	a.Took = time.Since(start)
	switch {
	case errors.Is(err, nats.ErrMaxPayload):
		return failed(a, fmt.Errorf("the event has %d bytes, more than a NATS message can have", len(data)))
	case errors.Is(err, nats.ErrNoResponders):
		return unreachable(a, "no replica of the function "+f.Name+" runs")
	case err != nil && (ctx.Err() != nil || !conn.IsConnected() || conn.Stats().Reconnects != reconnects):
		return unreachable(a, "the call was interrupted, because invoke has stopped or lost its connection to NATS")
	case errors.Is(err, context.DeadlineExceeded):
		return v.retryOrFail(f, a, v.explainSilence(ctx, f, start))
	case err != nil:
		return v.retryOrFail(f, a, fmt.Errorf("sending the event: %w", err))
	}
	if code, text := answer.Header.Get(micro.ErrorCodeHeader), answer.Header.Get(micro.ErrorHeader); code+text != "" {
		err := fmt.Errorf("%s (code %s)", text, code)
		if n, notNumber := strconv.Atoi(code); notNumber == nil && fn.IsPermanent(n) {
			a.Rejected = code == "400" || code == "422"
			return failed(a, err)
		}
		return v.retryOrFail(f, a, err)
	}
	if a.Result, err = f.ParseResult(j.event, answer.Data); err != nil {
		return failed(a, err)
	}
	a.State, a.Version = federation.CallSucceeded, validVersion(answer.Header.Get(fn.VersionHeader))
	return a
}

// explainSilence returns the error for a call that has got no reply since its start. A replica of the package fn
// reports a slow call itself, and so stays silent only if it has ended.
func (v invoker) explainSilence(ctx context.Context, f federation.OwnFunction, start time.Time) error {
	replicas, err := v.replicasOf(ctx, f.Name)
	mayStillWork := func(r micro.Stats) bool { return r.Metadata[fn.VersionKey] == "" && r.Started.Before(start) }
	switch {
	case err != nil, slices.ContainsFunc(replicas, mayStillWork):
		return fmt.Errorf("the function did not answer within its time limit of %s", f.Timeout())
	case len(replicas) == 0: // or it is no micro service
		return fmt.Errorf("no replica answers any more: it has crashed during the call, or exceeded the time limit of %s",
			f.Timeout())
	}
	return errors.New("the replica has crashed or lost its connection during the call: see its log")
}

// failed returns the attempt that ends a call with an error.
func failed(a functiondb.Attempt, err error) functiondb.Attempt {
	text := []rune(strings.Join(strings.FieldsFunc(strings.ToValidUTF8(err.Error(), "?"), func(r rune) bool {
		return r <= ' ' || r == 0x7f
	}), " "))
	if len(text) > maxError {
		text = append(text[:maxError], []rune("...")...)
	}
	a.State, a.Error, a.Result = federation.CallFailed, string(text), federation.FunctionResult{}
	return a
}

// retryOrFail returns the failed attempt, which ends the call if it was the last one. A person repeats a call on
// demand.
func (v invoker) retryOrFail(f federation.OwnFunction, a functiondb.Attempt, err error) functiondb.Attempt {
	if a = failed(a, err); !a.IsDemand() && a.Call.Failures+1 < f.Attempts {
		a.State, a.RetryAt = federation.CallWaiting, v.now().Add(min(minRetry<<a.Call.Failures, maxRetry))
	}
	return a
}

// unreachable returns the attempt that does not count. It ends only a call on demand, for which a person waits.
func unreachable(a functiondb.Attempt, reason string) functiondb.Attempt {
	a.Unreachable, a.State = true, federation.CallWaiting
	if a.IsDemand() {
		a.State, a.Error = federation.CallFailed, reason
	}
	return a
}
