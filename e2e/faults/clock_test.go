//go:build linux

package faults_test

import (
	"bytes"
	"context"
	"debug/elf"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"sync"
	"syscall"
	"time"
)

// epoch is the number that time.Now adds to the seconds of the system. Go reads the clock without the C library, and a
// time namespace has no wall clock. So the tests set the clock of their own programs by changing this number.
const epoch = 2682288000

func settableClock(*node) bool { return runtime.GOARCH == "amd64" }

// location is the position of the epoch in the file of a program, and in its memory.
type location struct{ file, memory int64 }

var locations sync.Map // by the path of a program

func findEpoch(path string) (at location, err error) {
	if known, ok := locations.Load(path); ok {
		return known.(location), nil
	}
	f, err := elf.Open(path)
	if err != nil {
		return at, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	symbols, err := f.Symbols()
	i := slices.IndexFunc(symbols, func(s elf.Symbol) bool { return s.Name == "time.Now" })
	if i < 0 {
		return at, errors.Join(err, fmt.Errorf("%s has no symbol time.Now", path))
	}
	text, code := f.Section(".text"), make([]byte, symbols[i].Size)
	start := int64(symbols[i].Value - text.Addr)
	if _, err := text.ReadAt(code, start); err != nil || bytes.Count(code, epochBytes(0)) != 1 {
		return at, errors.Join(err, fmt.Errorf("time.Now in %s does not contain the epoch once", path))
	}
	start += int64(bytes.Index(code, epochBytes(0)))
	at = location{int64(text.Offset) + start, int64(text.Addr) + start}
	locations.Store(path, at)
	return at, nil
}

func epochBytes(ahead time.Duration) []byte {
	return binary.LittleEndian.AppendUint32(nil, uint32(epoch+int64(ahead/time.Second)))
}

// copyWithClock writes a copy of a program whose clock is ahead.
func copyWithClock(from, to string, ahead time.Duration) error {
	at, err := findEpoch(from)
	if err != nil {
		return err
	}
	data, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	copy(data[at.file:], epochBytes(ahead))
	syscall.ForkLock.RLock() // a new process would inherit the open file, which could then not be run
	defer syscall.ForkLock.RUnlock()
	return os.WriteFile(to, data, 0o700)
}

// setClock steps the wall clock of the program if it runs, as NTP does. Its monotonic clock continues.
func (p *program) setClock(ahead time.Duration) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.running == nil {
		return nil
	}
	return stepClock(p.command().Path, p.running.Pid, ahead)
}

// stepClock steps the wall clock of a process of the program at path.
func stepClock(path string, pid int, ahead time.Duration) error {
	at, err := findEpoch(path)
	if err != nil {
		return err
	}
	memory, err := os.OpenFile(fmt.Sprintf("/proc/%d/mem", pid), os.O_WRONLY, 0)
	if err == nil {
		_, err = memory.WriteAt(epochBytes(ahead), at.memory)
		err = errors.Join(err, memory.Close())
	}
	if errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ESRCH) || errors.Is(err, io.ErrUnexpectedEOF) {
		return nil // it has just ended
	}
	return err
}

// clockStep sets the clock of the NATS server and of all functions while they run.
func clockStep(ahead time.Duration) func(context.Context, *mesh, *node, *rand.Rand) (func() error, error) {
	return func(_ context.Context, _ *mesh, n *node, _ *rand.Rand) (func() error, error) {
		set := func(d time.Duration) error {
			return each(n.everything(), func(p *program) error { return p.setClock(d) })
		}
		return func() error { return set(0) }, set(ahead)
	}
}
