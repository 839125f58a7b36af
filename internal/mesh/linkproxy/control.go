package linkproxy

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/shared/fault"
)

// LineMode is the mode of a line, the proxied connection of a link, in commands and in the API.
type LineMode string

// The modes of a line.
const (
	LinePass      LineMode = "pass"
	LineCut       LineMode = "cut"
	LineBlackHole LineMode = "blackhole"
	LineDelay     LineMode = "delay" // forwards data after a delay
)

var proxyModes = map[LineMode]Mode{LinePass: Pass, LineCut: Cut, LineBlackHole: BlackHole, LineDelay: Pass}

// Limits of a [Setting].
const (
	MaxDelay   = time.Minute
	MaxSeconds = 2 * 3600.0
)

// Setting is the requested state of a line, the proxied connection of a link.
type Setting struct {
	Mode    LineMode `json:"mode"`
	DelayMs float64  `json:"delay_ms,omitempty"` // one way; only for the mode delay
	// Seconds is the time after which the line returns to the mode pass, even if the client has ended. 0 means that only a
	// new setting changes the mode.
	Seconds float64 `json:"seconds,omitempty"`
}

// Validate returns an error for an unknown mode and for values out of range.
func (s Setting) Validate() error {
	var wrong fault.Fields
	if _, ok := proxyModes[s.Mode]; !ok {
		wrong.Add("mode", string(s.Mode), "pass, cut, blackhole or delay")
	}
	maxDelay := float64(MaxDelay.Milliseconds())
	if !(s.DelayMs >= 0 && s.DelayMs <= maxDelay) || (s.DelayMs > 0) != (s.Mode == LineDelay) {
		wrong.Add("delay_ms", number(s.DelayMs), "a number over 0, up to "+number(maxDelay)+", and only with the mode delay")
	}
	if !(s.Seconds >= 0 && s.Seconds <= MaxSeconds) {
		wrong.Add("seconds", number(s.Seconds), "a number from 0 to "+number(MaxSeconds)+"; 0 means until the next change")
	}
	return wrong.Err("the line setting is not valid")
}

func number(f float64) string { return strconv.FormatFloat(f, 'g', -1, 64) }

// Line is the state of a line, the proxied connection of a link.
type Line struct {
	Link    string     `json:"link"` // ID of the link that uses the line
	Mode    LineMode   `json:"mode"`
	DelayMs float64    `json:"delay_ms"`
	HealsAt *time.Time `json:"heals_at"` // when the mode changes back to pass; nil if only a new setting changes it
}

// End is a site at the end of a line.
type End struct {
	Site string `json:"site"`
	API  string `json:"api"` // URL of its API
}

// Lines is the response of a [Control]: the state of its lines, and the sites that they connect.
type Lines struct {
	Lines []Line `json:"lines"` // by link
	Sites []End  `json:"sites"` // empty if the control does not know them
}

// Control changes the state of several lines, the proxied connections of links, independently of each other.
type Control struct {
	mu    sync.Mutex
	lines map[string]*controlledLine // by link
	sites []End
}

type controlledLine struct {
	proxy *Proxy
	state Line
	timer *time.Timer // changes the mode back to pass; nil if the mode stays
}

// NewControl returns a control without lines.
func NewControl() *Control { return &Control{lines: map[string]*controlledLine{}} }

// Add adds the proxy of a link as a line.
func (c *Control) Add(link string, p *Proxy) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lines[link] = &controlledLine{proxy: p, state: Line{Link: link, Mode: LinePass}}
}

// SetSites sets the sites at the ends of the lines.
func (c *Control) SetSites(sites []End) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sites = slices.Clone(sites)
}

// Lines returns the state of all lines.
func (c *Control) Lines(context.Context) (Lines, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := Lines{Lines: []Line{}, Sites: append([]End{}, c.sites...)}
	for _, link := range slices.Sorted(maps.Keys(c.lines)) {
		all.Lines = append(all.Lines, c.lines[link].state)
	}
	return all, nil
}

// Set changes the state of a line and returns the new state. It also stops the timer of the previous setting.
func (c *Control) Set(_ context.Context, link string, s Setting) (Line, error) {
	if err := s.Validate(); err != nil {
		return Line{}, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	l, err := c.find(link)
	if err != nil {
		return Line{}, err
	}
	l.set(s)
	if s.Seconds > 0 && s.Mode != LinePass {
		after := time.Duration(s.Seconds * float64(time.Second))
		at := time.Now().UTC().Add(after)
		var timer *time.Timer
		timer = time.AfterFunc(after, func() {
			c.mu.Lock()
			defer c.mu.Unlock()
			if l.timer == timer { // otherwise there is a newer setting
				l.set(Setting{Mode: LinePass})
			}
		})
		l.timer, l.state.HealsAt = timer, &at
	}
	return l.state, nil
}

func (l *controlledLine) set(s Setting) {
	if l.timer != nil {
		l.timer.Stop()
	}
	l.timer, l.state = nil, Line{Link: l.state.Link, Mode: s.Mode, DelayMs: s.DelayMs}
	l.proxy.Delay(time.Duration(s.DelayMs * float64(time.Millisecond)))
	l.proxy.Set(proxyModes[s.Mode])
}

// LimitRate calls [Proxy.LimitRate] for the line of a link.
func (c *Control) LimitRate(link string, bytesPerSecond int) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	l, err := c.find(link)
	if err == nil {
		l.proxy.LimitRate(bytesPerSecond)
	}
	return err
}

func (c *Control) find(link string) (*controlledLine, error) {
	if l := c.lines[link]; l != nil {
		return l, nil
	}
	return nil, fault.New(fault.NotFound, "no line for the link %q: use %s", link,
		strings.Join(slices.Sorted(maps.Keys(c.lines)), ", "))
}

// Close closes the proxies of all lines.
func (c *Control) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	var errs []error
	for _, l := range c.lines {
		if l.timer != nil {
			l.timer.Stop()
		}
		errs = append(errs, l.proxy.Close())
	}
	return errors.Join(errs...)
}
