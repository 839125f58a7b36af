package natstest

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"testing"
)

// Example calls f with a [testing.TB], so that an Example test, which has none, can use this package. It panics when f
// reports an error.
func Example(f func(t testing.TB)) {
	ctx, cancel := context.WithCancel(context.Background())
	t := &exampleTB{ctx: ctx}
	defer func() {
		cancel()
		for _, cleanUp := range slices.Backward(t.cleanups) {
			cleanUp()
		}
	}()
	f(t)
}

// exampleTB implements the methods of [testing.TB] that this package and simple tests use.
type exampleTB struct {
	testing.TB // nil: any other method panics
	ctx        context.Context
	cleanups   []func()
}

func (*exampleTB) Helper()                           {}
func (t *exampleTB) Context() context.Context        { return t.ctx }
func (t *exampleTB) Cleanup(f func())                { t.cleanups = append(t.cleanups, f) }
func (*exampleTB) Output() io.Writer                 { return io.Discard }
func (*exampleTB) Error(args ...any)                 { panic(fmt.Sprint(args...)) }
func (*exampleTB) Errorf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }
func (*exampleTB) Fatal(args ...any)                 { panic(fmt.Sprint(args...)) }
func (*exampleTB) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }

func (t *exampleTB) TempDir() string {
	dir, err := os.MkdirTemp("", "example")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	return dir
}
