// Package deadletters lists, shows, retries and deletes the messages that functions could not process (dead letters).
//
// They are stored in a stream of the site. A retry is done by the function that failed, which deletes the dead letter
// when it succeeds.
package deadletters

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/internal/kit/badfield"
	"github.com/auroramesh/auroramesh/internal/kit/streamscan"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/stream"
	"github.com/auroramesh/auroramesh/shared/subject"
)

const (
	// retryTimeout limits the retry of a dead letter. It is longer than the default timeout of the handler that processes
	// the message again, 10 s.
	retryTimeout = 12 * time.Second
	// maxPayload is the maximum number of payload bytes in a response. JSON needs at most six bytes for each of them, so
	// the response stays below the limit of a NATS message, 1 MiB.
	maxPayload = 128 << 10
)

// New returns the deadletters function for the site to which bus is connected.
func New(bus *function.Bus) function.Function {
	d := deadLetters{bus}
	return function.Function{
		Name:        "deadletters",
		Description: "Lists, shows, retries and deletes the messages that functions could not process.",
		Triggers: []function.Trigger{
			function.Reply(ask.ListDeadLetters, d.list),
			function.Reply(ask.GetDeadLetter, d.get),
			function.Reply(ask.RetryDeadLetter, d.retry, function.Timeout(retryTimeout)),
			function.Reply(ask.DropDeadLetter, d.drop),
		},
		Streams: []jetstream.StreamConfig{stream.DeadLetters(bus.Site().ID)},
	}
}

type deadLetters struct{ bus *function.Bus }

func (d deadLetters) get(ctx context.Context, id ask.DeadLetterID) (ask.DeadLetterText, error) {
	letter, payload, err := d.read(ctx, id)
	if err != nil {
		return ask.DeadLetterText{}, err
	}
	text := ask.DeadLetterText{DeadLetter: letter, Truncated: len(payload) > maxPayload}
	if text.Truncated {
		payload = truncate(payload, maxPayload)
	}
	text.Payload = strings.ToValidUTF8(string(payload), "\uFFFD")
	return text, nil
}

// truncate returns the first n bytes of a text that is longer than n bytes. If they would end within a character, it
// omits this character.
func truncate(text []byte, n int) []byte {
	for start := n - 1; start > n-utf8.UTFMax; start-- {
		if !utf8.RuneStart(text[start]) {
			continue
		}
		if r, size := utf8.DecodeRune(text[start:]); r != utf8.RuneError && start+size > n {
			return text[:start]
		}
		break
	}
	return text[:n]
}

func (d deadLetters) drop(ctx context.Context, id ask.DeadLetterID) (ask.DeadLetter, error) {
	letter, _, err := d.read(ctx, id)
	if err != nil {
		return letter, err
	}
	return letter, d.bus.DeleteDeadLetter(ctx, id.ID)
}

func (d deadLetters) retry(ctx context.Context, id ask.DeadLetterID) (ask.DeadLetter, error) {
	letter, _, err := d.read(ctx, id)
	if err != nil {
		return letter, err
	}
	if letter.Trigger == "" {
		return letter, fault.New(fault.Conflict,
			"the dead letter %d cannot be retried: it does not name the trigger of %s that failed", id.ID, letter.Function)
	}
	_, err = function.Ask(ctx, d.bus, d.bus.Site().ID, function.RetryEndpoint(letter.Function, letter.Trigger), id)
	return letter, err
}

// read returns a dead letter and its payload.
func (d deadLetters) read(ctx context.Context, id ask.DeadLetterID) (ask.DeadLetter, []byte, error) {
	m, err := d.bus.DeadLetter(ctx, id.ID)
	if err != nil {
		return ask.DeadLetter{}, nil, err
	}
	return d.decode(m, len(m.Data)), m.Data, nil
}

// list returns one page of dead letters, newest first. If a dead letter of the page is deleted in the meantime, the
// result has one dead letter less.
func (d deadLetters) list(ctx context.Context, p ask.Page) (ask.List[ask.DeadLetter], error) {
	p = p.WithDefaults()
	page := ask.List[ask.DeadLetter]{Items: []ask.DeadLetter{}, Skip: p.Skip, Limit: p.Limit}
	s, err := d.bus.JetStream().Stream(ctx, subject.DeadLetterStream(d.bus.Site().ID))
	if err != nil {
		return page, unavailable(err)
	}
	info, err := s.Info(ctx, jetstream.WithDeletedDetails(true))
	if err != nil {
		return page, unavailable(err)
	}
	page.Total = int(min(info.State.Msgs, ask.MaxSkip))
	if p.After != "" {
		after, err := strconv.ParseUint(p.After, 10, 64)
		if err != nil || after == 0 {
			return page, badfield.Error("the position in the list is not valid",
				"after", p.After, "the value of next in an earlier response")
		}
		info.State.LastSeq = min(info.State.LastSeq, after-1)
	}
	first, n, more := pageRange(info.State, p)
	if n == 0 {
		return page, nil
	}
	if more {
		page.Next = strconv.FormatUint(first, 10)
	}
	page.Items, err = d.readRange(ctx, s, first, n)
	return page, err
}

// pageRange converts a page, which lists the newest dead letters first, to a range of the stream. It returns the lowest
// sequence of the range, the number of messages in it, without deleted messages, and whether there are older messages.
func pageRange(state jetstream.StreamState, p ask.Page) (first uint64, n int, more bool) {
	deleted := state.Deleted
	slices.Sort(deleted)
	skip := p.Skip
	for seq := state.LastSeq; state.Msgs > 0 && seq >= state.FirstSeq; seq-- {
		_, isDeleted := slices.BinarySearch(deleted, seq)
		switch {
		case isDeleted:
		case n == p.Limit:
			return first, n, true
		case skip > 0:
			skip--
		default:
			first = seq
			n++
		}
	}
	return first, n, false
}

// readRange returns n dead letters without their payloads, newest first. lowest is the sequence of the oldest one.
func (d deadLetters) readRange(ctx context.Context, s jetstream.Stream, lowest uint64, n int) (
	[]ask.DeadLetter, error) {
	config := jetstream.ConsumerConfig{
		DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: lowest, HeadersOnly: true,
	}
	letters := make([]ask.DeadLetter, 0, n)
	err := streamscan.Each(ctx, s, config, n, func(m jetstream.Msg, meta *jetstream.MsgMetadata) (bool, error) {
		size, err := strconv.Atoi(m.Headers().Get(nats.MsgSize))
		if err != nil {
			return false, fmt.Errorf("reading the size of the dead letter %d: %w", meta.Sequence.Stream, err)
		}
		letters = append(letters, d.decode(&jetstream.RawStreamMsg{
			Subject: m.Subject(), Header: m.Headers(), Sequence: meta.Sequence.Stream, Time: meta.Timestamp,
		}, size))
		return len(letters) < n, nil
	})
	if err != nil {
		return nil, unavailable(err)
	}
	slices.Reverse(letters)
	return letters, nil
}

// decode returns the dead letter that a message contains. size is the size of its payload in bytes.
func (d deadLetters) decode(m *jetstream.RawStreamMsg, size int) ask.DeadLetter {
	// The sequence is 0 if the header is missing, because another program has written the message.
	sequence, _ := strconv.ParseUint(m.Header.Get(function.HeaderSequence), 10, 64)
	return ask.DeadLetter{
		ID: m.Sequence, Function: strings.TrimPrefix(m.Subject, subject.DeadLetter(d.bus.Site().ID, "")),
		Trigger: m.Header.Get(function.HeaderTrigger),
		Reason:  m.Header.Get(function.HeaderReason), Code: m.Header.Get(function.HeaderCode),
		Source: m.Header.Get(function.HeaderSource), Subject: m.Header.Get(function.HeaderSubject), Sequence: sequence,
		At: m.Time.UTC(), Size: size,
	}
}

// unavailable converts the error of a failed request to the stream to an error for the client. A later request can
// succeed.
func unavailable(err error) error {
	if errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	return fault.New(fault.Unavailable, "the dead letters are unavailable: %v", err)
}
