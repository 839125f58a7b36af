package syslog

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"time"
)

func framesOf(r io.Reader) (all []string) {
	frames := framer{Reader: bufio.NewReaderSize(r, 256)}
	for {
		m, err := frames.readFrame()
		switch {
		case m.Err != nil:
			all = append(all, m.Err.Error())
		case !m.isBlank():
			all = append(all, string(m.Text))
		}
		if err != nil {
			return all
		}
	}
}

func TestReadFrameFindsBothFramingsInOneStream(t *testing.T) {
	long := "<1>" + strings.Repeat("x", MaxMessage-3)
	for stream, want := range map[string][]string{
		"<1>a\n<2>b\r\n\n<3>c\x00<4>d":     {"<1>a", "<2>b\r", "<3>c", "<4>d"},
		"6 <1>a\nb4 <2>c\n<3>d\n2 {}":      {"<1>a\nb", "<2>c", "<3>d", "{}"},
		"26 Dec fw CEF:0|\n2026-12-26 x\n": {"26 Dec fw CEF:0|", "2026-12-26 x"},
		"1766791234 <1>a\n7\n0 <2>b\n":     {"1766791234 <1>a", "7", "0 <2>b"},
		"9 <1>a":                           {errIncomplete.Error()},
		long + "\n" + long + "y\n<2>b\n":   {long, errTooLong.Error(), "<2>b"},
		fmt.Sprint(MaxMessage, " ", long, MaxMessage+2, " ", long, "\nz4 <2>b"): {long, errTooLong.Error(), "<2>b"},
	} {
		for _, r := range []io.Reader{strings.NewReader(stream), iotest.OneByteReader(strings.NewReader(stream))} {
			if got := framesOf(r); !slices.Equal(got, want) {
				t.Errorf("%.60q: got %.60q, want %.60q", stream, got, want)
			}
		}
	}
}

// listen starts a listener and connects to it.
func listen(t *testing.T, c Config) (l *Listener, sender net.Conn, stop context.CancelFunc) {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	c.Address = "127.0.0.1:0"
	l, err := Listen(ctx, c)
	if err == nil {
		sender, err = net.Dial(c.Network, l.Addr.String())
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		sender.Close()
		stop()
		for range l.Messages { // the listener ends when it has no more
		}
	})
	return l, sender, stop
}

func TestEachMessageArrivesWhileConnectionIsOpen(t *testing.T) {
	t.Parallel()
	const event = "CEF:0|Example|Guard|1|7|Port scan|3|src=10.0.3.1 dpt=443 suser=user1"
	const old, modern = "Dec 28 10:00:01 fw1 " + event, "1 2026-12-28T10:00:00Z fw1 - - - - " + event
	long := old + strings.Repeat("x", readBuffer)
	counted := func(texts ...string) (stream string) {
		for _, text := range texts {
			stream += fmt.Sprint(len(text), " ", text)
		}
		return stream
	}
	numbered := fmt.Sprint(strings.Index(old, "443"), " ", old) // as a length, its number ends before another number
	for name, c := range map[string]struct {
		network, text string
		want          []string
	}{
		"one length without a priority": {"tcp", counted(old), []string{old}},
		"lengths without a priority":    {"tcp", counted(old, modern, event+"\nx"), []string{old, modern, event + "\nx"}},
		"lengths with line breaks":      {"tcp", counted(event+"\n", old) + "\n", []string{event + "\n", old}},
		"short messages":                {"tcp", counted(old[:22], old[:20], "ok", old), []string{old[:22], old[:20], "ok", old}},
		"line with a day":               {"tcp", "20 Dec 2026 10:00:00 fw22 " + event + "\n", []string{"20 Dec 2026 10:00:00 fw22 " + event}},
		"length above the buffer":       {"tcp", counted(long, old), []string{long, old}},
		"lines with numbers":            {"tcp", numbered + "\n999 " + old + "\n" + modern + "\n", []string{numbered, "999 " + old, modern}},
		"CR alone":                      {"tcp", "<1>a\rb\r" + old + "\r" + event + "\r", []string{"<1>a\rb", old, event}},
		"lines in a frame":              {"tcp", counted("<1>a\n<2>b"), []string{"<1>a", "<2>b"}},
		"lines in a datagram":           {"udp", "<1>a\n<2>b\r\n" + old + "\rfw1 " + event, []string{"<1>a", "<2>b", old, "fw1 " + event}},
		"objects in a datagram":         {"udp", "{}\n{}\x00fw1 {}", []string{"{}", "{}", "fw1 {}"}},
		"one object in several lines":   {"udp", "<1>{\"a\":[\n{}\n,{}],\n\"b\":\"" + event + "\"}", []string{"<1>{\"a\":[\n{}\n,{}],\n\"b\":\"" + event + "\"}"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l, sender, _ := listen(t, Config{Network: c.network, Dropped: func(int) {}})
			if _, err := io.WriteString(sender, c.text); err != nil {
				t.Fatal(err)
			}
			for _, want := range c.want {
				select {
				case m := <-l.Messages:
					if string(m.Text) != want || m.Err != nil {
						t.Fatalf("got %.200q, %v, want %.200q", m.Text, m.Err, want)
					}
				case <-time.After(time.Minute):
					t.Fatalf("%.200q has not arrived", want)
				}
			}
		})
	}
}

func TestTCPSenderWaitsWhileNobodyReads(t *testing.T) {
	l, sender, _ := listen(t, Config{Network: "tcp", Dropped: func(int) {}})
	line, sent := []byte("<1>"+strings.Repeat("x", 8000)+"\n"), 0
	for ; ; sent++ {
		if sent == 10_000 { // far more than the buffers of the system hold
			t.Fatal("the listener reads without a limit")
		}
		if err := sender.SetWriteDeadline(time.Now().Add(200 * time.Millisecond)); err != nil {
			t.Fatal(err)
		}
		if _, err := sender.Write(line); err != nil {
			break
		}
	}
	for range sent {
		if m := <-l.Messages; len(m.Text) != len(line)-1 {
			t.Fatalf("got %d bytes, %v", len(m.Text), m.Err)
		}
	}
}

func TestListenerThatStopsEndsConnectionAndKeepsReceivedMessages(t *testing.T) {
	l, sender, stop := listen(t, Config{Network: "tcp", Dropped: func(int) {}})
	const n = 200 // more than wait in the channel, and less than fill the buffer of the reader
	if _, err := io.WriteString(sender, strings.Repeat("<1>a\n", n)); err != nil {
		t.Fatal(err)
	}
	<-l.Messages
	stop()
	if _, err := sender.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("the sender got %v, want the end of the connection", err)
	}
	sender.Close()
	got := 1
	for range l.Messages {
		got++
	}
	if got != n || l.Err() != nil {
		t.Errorf("got %d of %d messages, and the error %v", got, n, l.Err())
	}
}

func TestEachDatagramIsReceivedOrCountedAsDropped(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("SKIPPED: only Linux reports dropped datagrams")
	}
	var dropped atomic.Int64
	l, sender, _ := listen(t, Config{Network: "udp", Dropped: func(n int) { dropped.Add(int64(n)) }})
	var sent, received int64
	send := func(text string) {
		if _, err := io.WriteString(sender, text); err != nil {
			t.Fatal(err)
		}
		sent++
	}
	for range 1000 { // 60 MB
		send(strings.Repeat("x", 60_000))
	}
	// The system reports its drops with the next datagram that it accepts.
	for deadline := time.Now().Add(2 * time.Minute); received+dropped.Load() != sent; {
		select {
		case <-l.Messages:
			received++
		case <-time.After(100 * time.Millisecond):
			if time.Now().After(deadline) {
				t.Fatalf("sent %d, received %d, dropped %d", sent, received, dropped.Load())
			}
			send("last")
		}
	}
	if dropped.Load() == 0 {
		t.Error("the listener keeps datagrams without a limit")
	}
}

func TestRejectedSenderGetsMessageWithReason(t *testing.T) {
	elsewhere := []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")}
	for _, c := range []struct {
		config Config
		text   string
		want   error
	}{
		{Config{Network: "udp", Allow: elsewhere}, "<1>a", errNotAllowed},
		{Config{Network: "tcp", Allow: elsewhere}, "", errNotAllowed},
		{Config{Network: "tcp"}, "\x16\x03\x01", errUnexpectedTLS},
	} {
		c.config.Dropped = func(int) {}
		l, sender, _ := listen(t, c.config)
		if c.text != "" {
			if _, err := io.WriteString(sender, c.text); err != nil {
				t.Fatal(err)
			}
		}
		if m := <-l.Messages; !errors.Is(m.Err, c.want) || len(m.Text) > 0 || m.From.String() != "127.0.0.1" {
			t.Errorf("%+v: got %+v", c.config, m)
		}
	}
}
