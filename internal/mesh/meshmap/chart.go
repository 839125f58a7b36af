package meshmap

import (
	"fmt"
	"html"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// Period is a time in which a link had one status.
type Period struct {
	From, To time.Time
	Status   federation.LinkStatus
}

// Periods divides a history into periods, oldest first. current is the status at the end of the history.
func Periods(h federation.History, current federation.LinkStatus) []Period {
	all := []Period{{From: h.From, To: h.To, Status: current}}
	for _, t := range h.Transitions { // newest first
		if t.From == t.To {
			continue // only the cause changed
		}
		last := &all[len(all)-1]
		last.From, last.Status = t.At, federation.LinkStatus(t.To)
		all = append(all, Period{From: h.From, To: t.At, Status: federation.LinkStatus(t.From)})
	}
	slices.Reverse(all)
	return all
}

// Vertical positions in a latency chart, in pixels. The horizontal positions are shares of the width, so that the chart
// fits every screen and its text keeps its size.
const (
	plotTop, plotBottom = 26, 194
	lossTop, lossBottom = 222, 256
	tickLine            = 273
	unitsWide           = 10_000 // width of the curves in their own coordinates
)

// axis maps the time to the horizontal position from 0 to 1.
type axis struct{ from, to time.Time }

func (a axis) at(t time.Time) float64 {
	return min(max(t.Sub(a.from).Seconds()/a.to.Sub(a.from).Seconds(), 0), 1)
}

func (a axis) percent(t time.Time) string { return number(a.at(t)*100) + "%" }

// fit returns the time axis of a chart. It begins with the first measurement or change, not with the requested period.
func fit(h federation.LatencyHistory, periods []Period) axis {
	a := axis{h.To, h.To}
	if len(h.Points) > 0 {
		a.from = h.Points[0].At
	}
	if len(periods) > 1 && periods[0].To.Before(a.from) {
		a.from = periods[0].To
	}
	if shortest := a.to.Add(-10 * time.Minute); a.from.After(shortest) {
		a.from = shortest
	}
	if a.from.Before(h.From) && h.To.After(h.From) {
		a.from = h.From
	}
	return a
}

// Chart returns the latency of a link over time as an SVG element. A line shows the median, an area reaches up to the
// slowest echo, and bars show the share of lost echoes. Periods in which the link was not healthy have a background and
// a label. title is the accessible name.
func Chart(h federation.LatencyHistory, periods []Period, title string) string {
	x := fit(h, periods)
	highest, loss := 1.0, 0.1
	for _, p := range h.Points {
		if p.MaxMs != nil && !p.At.Before(x.from) {
			highest = max(highest, *p.MaxMs)
		}
		if p.Echoes > 0 {
			loss = max(loss, float64(p.Lost)/float64(p.Echoes))
		}
	}
	highest = roundUp(highest)
	var b strings.Builder
	fmt.Fprintf(&b, `<svg role="img" aria-label="%s">`, html.EscapeString(title))
	for _, p := range periods {
		if class := map[federation.LinkStatus]string{federation.Down: "gone",
			federation.LinkDegraded: "degraded"}[p.Status]; class != "" && p.To.After(x.from) {
			fmt.Fprintf(&b, `<rect class="%s" x="%s" y="%d" width="%s%%" height="%d"/>`, class, x.percent(p.From), plotTop,
				number(max((x.at(p.To)-x.at(p.From))*100, 0.1)), lossBottom-plotTop)
		}
	}
	const lines = 4
	for i := range lines + 1 {
		y, ms := plotBottom-(plotBottom-plotTop)*i/lines, highest*float64(i)/lines
		class, text := "grid", number(ms)
		switch i {
		case 0:
			class, text = "base", ""
		case lines:
			text += " ms"
		}
		fmt.Fprintf(&b, `<line class="%s" x1="0" x2="100%%" y1="%d" y2="%[2]d"/><text x="0" y="%d">%s</text>`,
			class, y, y-4, text)
	}
	drawCurves(&b, h, periods, x, highest)
	drawLoss(&b, h, x, loss)
	drawLabels(&b, periods, x)
	drawTimes(&b, x)
	b.WriteString("</svg>")
	return b.String()
}

// uptime returns when the link went down in an interval, and when it was up again. Without downtime, both are the end
// of the interval.
func uptime(from, to time.Time, periods []Period) (end, resumed time.Time) {
	end, resumed = to, to
	for _, p := range periods {
		if p.Status != federation.Down || !p.From.Before(to) || !p.To.After(from) {
			continue
		}
		if end.Equal(to) {
			end = p.From
		}
		resumed = p.To
	}
	return end, resumed
}

// drawCurves draws the median and the slowest echoes. Both have a gap if nothing was measured or the link was down.
func drawCurves(b *strings.Builder, h federation.LatencyHistory, periods []Period, x axis, highest float64) {
	const height = 1000
	fmt.Fprintf(b, `<svg x="0" y="%d" width="100%%" height="%d" viewBox="0 0 %d %d" preserveAspectRatio="none">`,
		plotTop, plotBottom-plotTop, unitsWide, height)
	var median, area strings.Builder
	point := func(at time.Time, ms float64) string {
		return number(x.at(at)*unitsWide) + " " + number(height-ms/highest*height)
	}
	step := time.Duration(max(h.StepMinutes, 1)) * time.Minute
	var part []federation.LatencyPoint
	finish := func() {
		if len(part) == 0 {
			return
		}
		// A point covers a whole interval, so the curve ends with the end of the last one.
		last := part[len(part)-1]
		last.At, _ = uptime(last.At, last.At.Add(step), periods)
		if last.At.After(x.to) {
			last.At = x.to
		}
		part = append(part, last)
		for i, p := range part {
			command := "L"
			if i == 0 {
				command = "M"
			}
			median.WriteString(command + point(p.At, *p.MedianMs))
			area.WriteString(command + point(p.At, max(*p.MaxMs, *p.MedianMs)))
		}
		for _, p := range slices.Backward(part) {
			area.WriteString("L" + point(p.At, *p.MedianMs))
		}
		area.WriteString("z")
		part = nil
	}
	for _, p := range h.Points {
		until := p.At.Add(step)
		end, resumed := uptime(p.At, until, periods)
		measured := p.MedianMs != nil && p.MaxMs != nil
		if len(part) > 0 && (!measured || p.At.Sub(part[len(part)-1].At) > 2*step) {
			finish()
		}
		if measured && end.After(p.At) {
			part = append(part, p)
		}
		if end.Before(until) { // the link was down for a part of the interval
			finish()
			if measured && resumed.Before(until) && resumed.Before(x.to) {
				p.At = resumed
				part = append(part, p)
			}
		}
	}
	finish()
	fmt.Fprintf(b, `<path class="range" d="%s"/><path class="median" d="%s"/></svg>`, area.String(), median.String())
}

func drawLoss(b *strings.Builder, h federation.LatencyHistory, x axis, highest float64) {
	fmt.Fprintf(b, `<svg x="0" y="%d" width="100%%" height="%d" viewBox="0 0 %d 100" preserveAspectRatio="none"><path class="lost" d="`,
		lossTop, lossBottom-lossTop, unitsWide)
	width := max(float64(max(h.StepMinutes, 1))*60/x.to.Sub(x.from).Seconds()*unitsWide*0.8, 10)
	for _, p := range h.Points {
		if p.Lost > 0 && p.Echoes > 0 {
			top := 100 - float64(p.Lost)/float64(p.Echoes)/highest*100
			fmt.Fprintf(b, "M%s 100V%sh%sV100z", number(x.at(p.At)*unitsWide), number(min(top, 96)), number(width))
		}
	}
	fmt.Fprintf(b, `"/></svg><line class="base" x1="0" x2="100%%" y1="%d" y2="%[1]d"/><text x="0" y="%d">%s loss</text>`,
		lossBottom, lossTop+2, Percent(highest))
}

// drawLabels names the periods in which the link was not healthy. If two labels would overlap, it omits the older one.
func drawLabels(b *strings.Builder, periods []Period, x axis) {
	const labelWidth = 0.16 // share of the chart on a small desktop
	free := 1.0             // end of the space to the left of the newer labels
	for i, p := range slices.Backward(periods) {
		class, symbol, text := "edge", "✕", "Down"
		switch {
		case !p.To.After(x.from), p.Status != federation.Down && p.Status != federation.LinkDegraded:
			continue
		case p.Status == federation.LinkDegraded:
			class, symbol, text = "edge late", "▲", "Degraded"
		}
		fmt.Fprintf(b, `<line class="%s" x1="%s" x2="%[2]s" y1="20" y2="%d"/>`, class, x.percent(p.From), lossBottom)
		if i == len(periods)-1 {
			text += " since " + p.From.UTC().Format("15:04")
		} else {
			text += ", " + Duration(p.To.Sub(p.From))
		}
		at, position := x.at(p.From), `x="`+x.percent(p.From)+`"`
		if at > 1-labelWidth { // ends at the right edge
			at, position = 1-labelWidth, `x="100%" text-anchor="end"`
		}
		if at+labelWidth > free {
			continue
		}
		free = at
		fmt.Fprintf(b, `<text class="said" y="14" %s>%s<tspan class="words"> %s</tspan></text>`, position, symbol, text)
	}
}

// drawTimes draws the labels of the time axis, about twelve. Every second one is omitted on phones.
func drawTimes(b *strings.Builder, x axis) {
	const day = 24 * time.Hour
	step := 30 * day
	for _, s := range []time.Duration{
		time.Minute, 2 * time.Minute, 5 * time.Minute, 10 * time.Minute, 15 * time.Minute, 30 * time.Minute, time.Hour,
		2 * time.Hour, 4 * time.Hour, 6 * time.Hour, 12 * time.Hour, day, 2 * day, 7 * day,
	} {
		if x.to.Sub(x.from)/s <= 12 {
			step = s
			break
		}
	}
	format := "15:04"
	if step >= day {
		format = "2 Jan"
	}
	for t := x.from.UTC().Truncate(step).Add(step); t.Before(x.to); t = t.Add(step) {
		if at := x.at(t); at < 0.02 || at > 0.98 {
			continue // would be cut off
		}
		odd := ""
		if (t.Unix()/int64(step/time.Second))%2 != 0 {
			odd = ` class="odd"`
		}
		fmt.Fprintf(b, `<text x="%s" y="%d" text-anchor="middle"%s>%s</text>`, x.percent(t), tickLine, odd, t.Format(format))
	}
}

// number formats a number with at most two decimals.
func number(f float64) string { return strconv.FormatFloat(math.Round(f*100)/100, 'f', -1, 64) }

// roundUp returns the next number of the form 1, 2, 4 or 8 times a power of ten, which has four equal parts.
func roundUp(v float64) float64 {
	for unit := math.Pow(10, math.Floor(math.Log10(v))); ; unit *= 10 {
		for _, f := range []float64{1, 2, 4, 8} {
			if f*unit >= v {
				return f * unit
			}
		}
	}
}

// LatencyRow summarises the latency of a link in one part of a period.
type LatencyRow struct {
	At              time.Time
	Median, Slowest *float64
	Loss            float64
}

// LatencyRows summarises a history in at most about 30 rows, for a table with the values of a chart.
func LatencyRows(h federation.LatencyHistory) (rows []LatencyRow, step time.Duration) {
	for _, step = range []time.Duration{
		time.Minute, 5 * time.Minute, 15 * time.Minute, time.Hour, 6 * time.Hour, 24 * time.Hour, 7 * 24 * time.Hour,
	} {
		if len(h.Points) == 0 || h.To.Sub(h.Points[0].At)/step <= 30 {
			break
		}
	}
	var medians, echoes, lost float64
	var measured int
	for i, p := range h.Points {
		at := p.At.UTC().Truncate(step)
		if i == 0 || !at.Equal(rows[len(rows)-1].At) {
			rows = append(rows, LatencyRow{At: at})
			medians, measured, echoes, lost = 0, 0, 0, 0
		}
		r := &rows[len(rows)-1]
		if p.MedianMs != nil {
			medians, measured = medians+*p.MedianMs, measured+1
			r.Median = new(medians / float64(measured))
		}
		if p.MaxMs != nil && (r.Slowest == nil || *p.MaxMs > *r.Slowest) {
			r.Slowest = p.MaxMs
		}
		if echoes, lost = echoes+float64(p.Echoes), lost+float64(p.Lost); echoes > 0 {
			r.Loss = lost / echoes
		}
	}
	return rows, step
}
