package bench

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/shared/fault"
)

// growthFactors are multiplied by the scale to get the sizes at which growth is measured.
var growthFactors = []float64{0.1, 1, 10}

// Growth is the report of how the cost of the workloads grows with their size.
type Growth struct {
	Conditions
	Rounds int `json:"rounds"`
	// Interrupted is like [Report.Interrupted].
	Interrupted string  `json:"interrupted,omitempty"`
	Grown       []Grown `json:"grown"`
}

// Grown is the result of one workload at several sizes. With an exponent of 0, the cost does not depend on the size.
// With an exponent of 1, the cost is ten times as high at ten times the size. An exponent is nil if it was not
// measured.
type Grown struct {
	Name   string  `json:"name"`
	Does   string  `json:"does"`
	Unit   string  `json:"unit"`
	Points []Point `json:"points"`
	// Cost is the exponent of the value of the workload. If this value is a rate, Cost is instead the exponent of the
	// time per alert or request.
	Cost   *float64 `json:"cost_exponent"`
	CPU    *float64 `json:"cpu_exponent"`    // exponent of the processor time per alert or request
	Memory *float64 `json:"memory_exponent"` // exponent of the peak memory
}

// Point contains the medians of all rounds at one size.
type Point struct {
	Scale  float64            `json:"scale"`
	Value  float64            `json:"value"`
	P99    float64            `json:"p99_ms,omitempty"`
	CPU    float64            `json:"cpu_us,omitempty"`
	Memory float64            `json:"memory_mb,omitempty"`
	More   map[string]float64 `json:"more,omitempty"` // additional figures of the last round only
}

// validateGrowth returns an error that lists all options that are invalid for [RunGrowth].
func (o Options) validateGrowth() error {
	if err := o.Validate(); err != nil {
		return err
	}
	var wrong fault.Fields
	lowest, highest := MinScale/growthFactors[0], MaxScale/growthFactors[len(growthFactors)-1]
	if o.Scale < lowest || o.Scale > highest {
		wrong.Add("scale", formatScale(o.Scale),
			fmt.Sprintf("a number from %g to %g where growth is measured", lowest, highest))
	}
	growing := withoutFixed(Workloads())
	fixed := slices.DeleteFunc(slices.Clone(o.Names), func(n string) bool {
		return slices.ContainsFunc(growing, func(w Workload) bool { return matches(n, w.Name) })
	})
	if len(fixed) > 0 {
		wrong.Add("name", strings.Join(fixed, ", "), "a workload whose size can grow: "+listNames(growing))
	}
	return wrong.Err("growth cannot be measured")
}

// withoutFixed returns the workloads whose size depends on the scale.
func withoutFixed(workloads []Workload) []Workload {
	return slices.DeleteFunc(workloads, func(w Workload) bool { return w.fixed })
}

// RunGrowth measures the selected workloads at a tenth of the scale, at the scale and at ten times the scale. It skips
// workloads of fixed size. If ctx ends early, the report contains the results of the completed sizes and says where the
// run was interrupted.
func RunGrowth(ctx context.Context, o Options) (g Growth, err error) {
	if err := o.validateGrowth(); err != nil {
		return Growth{}, err
	}
	g = Growth{Conditions: conditions(o.Version), Rounds: o.Rounds, Grown: []Grown{}}
	b := &testbed{Options: o}
	defer func() { err = errors.Join(err, b.close(context.WithoutCancel(ctx))) }()
	growing := withoutFixed(o.selected())
	for _, w := range growing {
		g.Grown = append(g.Grown, Grown{Name: w.Name, Does: w.Does, Unit: w.Unit})
	}
	for _, factor := range growthFactors { // the outer loop, so that workloads share the alerts stored for a size
		b.Scale = math.Round(o.Scale*factor*1e6) / 1e6 // avoids 0.010000000000000002
		b.Progress(fmt.Sprintf("at scale %g", b.Scale))
		for i, w := range growing {
			r, err := b.measure(ctx, w)
			if err != nil {
				if ctx.Err() != nil {
					g.Interrupted = fmt.Sprintf("in %s at scale %g", w.Name, b.Scale)
					g.summarise()
					return g, ctx.Err()
				}
				return g, fmt.Errorf("measuring %s at scale %g: %w", w.Name, b.Scale, err)
			}
			s := r.Own
			more := s.Samples[len(s.Samples)-1].More
			g.Grown[i].Points = append(g.Grown[i].Points, Point{b.Scale, s.Median, s.P99, s.CPU, s.Memory, more})
		}
	}
	g.summarise()
	return g, nil
}

// summarise removes the workloads that were not measured at any size. It computes the exponents of the workloads that
// were measured at two or more sizes.
func (g *Growth) summarise() {
	g.Grown = slices.DeleteFunc(g.Grown, func(w Grown) bool { return len(w.Points) == 0 })
	for i := range g.Grown {
		if len(g.Grown[i].Points) > 1 {
			g.Grown[i].computeExponents()
		}
	}
}

func (g *Grown) computeExponents() {
	g.Cost = exponent(g.Points, func(p Point) float64 {
		if g.Unit == alerts || g.Unit == requests {
			return 1 / p.Value
		}
		return p.Value
	})
	g.CPU = exponent(g.Points, func(p Point) float64 { return p.CPU })
	g.Memory = exponent(g.Points, func(p Point) float64 { return p.Memory })
}

// exponent fits the function a·scale^e to the points, by least squares of the logarithms, and returns e. It returns nil
// if a value is not positive.
func exponent(points []Point, value func(Point) float64) *float64 {
	var x, y, xx, xy float64
	for _, p := range points {
		v := value(p)
		if !(v > 0) || math.IsInf(v, 0) {
			return nil
		}
		a, b := math.Log(p.Scale), math.Log(v)
		x, y, xx, xy = x+a, y+b, xx+a*a, xy+a*b
	}
	n := float64(len(points))
	e := (n*xy - x*y) / (n*xx - x*x)
	return &e
}
