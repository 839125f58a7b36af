package output

import (
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/schollz/progressbar/v3"
)

// Progress is a progress bar. It does nothing unless its output is a terminal.
type Progress struct {
	w     io.Writer
	doing string // stands before the bar
	bar   *progressbar.ProgressBar
	on    bool
}

// shownBars is the number of bars on the terminal.
var shownBars atomic.Int32

// waitDelay is the time after which a command shows that it waits.
const waitDelay = 500 * time.Millisecond

// NewProgress returns a progress bar that writes to w. The text doing stands before the bar.
func NewProgress(w io.Writer, doing string) *Progress {
	return &Progress{w: w, doing: doing, on: IsTerminal(w)}
}

// Begin starts the bar for a file. The size is in bytes, or -1 if it is unknown.
func (p *Progress) Begin(size int64) { p.begin(size, progressbar.OptionShowBytes(true)) }

// BeginCount starts the bar for a number of items, or -1 if it is unknown.
func (p *Progress) BeginCount(items int64) { p.begin(items, progressbar.OptionShowCount()) }

// BeginRows starts the bar for an unknown number of rows, and returns the function that counts further ones. Until it
// is called, the bar is only a spinner.
func (p *Progress) BeginRows() (add func(rows int64)) {
	p.begin(-1)
	var done int64
	return func(rows int64) {
		if done == 0 {
			p.begin(-1, progressbar.OptionShowCount(), progressbar.OptionShowIts(), progressbar.OptionSetItsString("rows"))
		}
		done += rows
		p.Set(done)
	}
}

// BeginWait shows a spinner if the returned function is not called within half a second, and no other bar is shown.
func (p *Progress) BeginWait() (end func()) {
	if !p.on {
		return func() {}
	}
	begun := make(chan struct{})
	timer := time.AfterFunc(waitDelay, func() {
		defer close(begun)
		if shownBars.Load() == 0 {
			p.begin(-1)
		}
	})
	return func() {
		if !timer.Stop() {
			<-begun
			p.End()
		}
	}
}

func (p *Progress) begin(size int64, unit ...progressbar.Option) {
	if !p.on {
		return
	}
	p.End()
	shownBars.Add(1)
	p.bar = progressbar.NewOptions64(size, append(unit, progressbar.OptionSetWriter(p.w),
		progressbar.OptionSetDescription(p.doing), progressbar.OptionSetWidth(30),
		progressbar.OptionThrottle(100*time.Millisecond), progressbar.OptionSetRenderBlankState(true),
		progressbar.OptionClearOnFinish())...)
}

// Set moves the bar to an offset in bytes, or to a number of items.
func (p *Progress) Set(offset int64) {
	if p.bar != nil {
		_ = p.bar.Set64(offset) // an error of the bar does not matter
	}
}

// End removes the bar.
func (p *Progress) End() {
	if p.bar != nil {
		_ = p.bar.Finish()
		p.bar = nil
		shownBars.Add(-1)
	}
}

// Printf clears the progress bar and prints a line.
func (p *Progress) Printf(format string, args ...any) {
	if p.bar != nil {
		_ = p.bar.Clear()
	}
	fmt.Fprintf(p.w, format+"\n", args...)
}
