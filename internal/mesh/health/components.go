package health

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/internal/mesh/vitals"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// vital reports a component, which is down unless v is nil. After a timeout, the cause in v would be a guess.
func (p *probe) vital(ctx context.Context, name string, as problem, v *vitals.Problem) (all []problem, err error) {
	c := Component{Name: name, IsDown: v != nil}
	switch {
	case v == nil:
	case !p.Bus.Conn().IsConnected():
		c.Detail, err = "NATS is not connected", fault.New(fault.Unavailable, "NATS is not connected")
	case ctx.Err() != nil:
		c.Detail, err = "unchecked: no answer in time", ctx.Err()
	default:
		c.Detail, all = v.String(), found(v.Cause, strings.ToUpper(v.Solution[:1])+v.Solution[1:]+".")
		all[0].Kind, all[0].Subject = as.Kind, as.Subject
	}
	p.Components = append(p.Components, c)
	return all, err
}

func (p *probe) jetStream(ctx context.Context) ([]problem, error) {
	return p.vital(ctx, "jetstream", problem{Kind: problems.JetStream}, vitals.JetStream(ctx, p.Bus.JetStream(), p.own))
}

func (p *probe) schedules(ctx context.Context) ([]problem, error) {
	return p.vital(ctx, "schedules", problem{Kind: problems.JetStream}, vitals.Schedules(ctx, p.Bus.JetStream(), p.own))
}

func (p *probe) heartbeat(ctx context.Context) ([]problem, error) {
	t, err := p.topology()
	for _, s := range t.Sites {
		if s.Local {
			as := problem{Kind: problems.Failing, Subject: ask.Heartbeat}
			return p.vital(ctx, "heartbeats", as, vitals.Heartbeat(s, p.Settings.Heartbeat(), p.Now()))
		}
	}
	return nil, err
}

// functions checks that each built-in function answers, and does its work.
func (p *probe) functions(ctx context.Context) (all []problem, _ error) {
	names := slices.Concat(p.Functions, p.Optional)
	answers, failed := make([]function.Health, len(names)), make([]error, len(names))
	var asking sync.WaitGroup
	for i, name := range names {
		asking.Go(func() {
			answers[i], failed[i] = function.Ask(ctx, p.Bus, p.own, function.HealthEndpoint(name), struct{}{})
		})
	}
	asking.Wait()
	dependencies := map[string]string{} // the first error of each, or "" if no function reports one
	for i, name := range names {
		c := Component{Name: name, IsDown: failed[i] != nil}
		switch _, hasAnswered := p.answered.Load(name); {
		case !c.IsDown:
			p.answered.Store(name, true)
			if c.Detail = failures(answers[i], dependencies); c.Detail != "" {
				all = append(all, problem{
					Kind: problems.Failing, Subject: name, Title: "The function " + name + " keeps failing", Quote: c.Detail,
					Detail: "It runs, but a part of its work is not done.", NextStep: "Read its errors in the log of the site.",
				})
			}
		case i >= len(p.Functions) && !hasAnswered:
		case fault.Is(failed[i], fault.Unavailable) && p.Bus.Conn().IsConnected():
			c.Detail, all = "no replica runs; start one with: auroramesh run "+name, append(all, problems.OfStopped(name))
		default:
			c.Detail, all = fault.Of(failed[i]).Message, append(all, problems.OfFailedCheck("functions", failed[i]))
		}
		p.Components = append(p.Components, c)
	}
	for _, name := range slices.Sorted(maps.Keys(dependencies)) {
		p.Components = append(p.Components, Component{name, dependencies[name], dependencies[name] != ""})
	}
	return all, nil
}

// failures describes the parts of a function that do not work, and adds its checks to dependencies.
func failures(h function.Health, dependencies map[string]string) string {
	var wrong []string
	for _, c := range h.Checks {
		if dependencies[c.Part] = cmp.Or(dependencies[c.Part], c.Error); c.Error != "" {
			wrong = append(wrong, c.Part+": "+c.Error)
		}
	}
	for _, t := range h.Triggers {
		if t.Trouble != "" || t.KeepsFailing { // the last error may contain what a user typed
			wrong = append(wrong, t.Name+": "+cmp.Or(t.Trouble, "its calls fail"))
		}
	}
	return strings.Join(wrong, "; ")
}

// peers returns the problems that the peers report.
func (p *probe) peers(context.Context) ([]problem, error) {
	t, err := p.topology()
	if err != nil {
		p.Components = []Component{{Name: "peers", Detail: "unknown: " + fault.Of(err).Message}}
		return nil, err
	}
	p.Components = []Component{{Name: "peers", Detail: describeLinks(t)}}
	return problems.OfPeers(t.Sites), nil
}

// maxFindings is the maximum number of findings that /health lists.
const maxFindings = 20

func describeLinks(t federation.Topology) string {
	var wrong []string
	for _, f := range t.Findings[:min(len(t.Findings), maxFindings)] {
		text := f.Title + ". " + f.Detail + " " + strings.TrimSuffix(f.NextStep, ".")
		if l, _ := federation.FindLink(t.Links, f.LinkID); l.Status != federation.Healthy {
			state := string(l.Status)
			if l.Cause != "" {
				state += " (" + string(l.Cause) + ")"
			}
			text = "the link to " + string(l.Peer(t.SiteID)) + " is " + state + ": " + text
		}
		wrong = append(wrong, text)
	}
	if more := len(t.Findings) - len(wrong); more > 0 {
		wrong = append(wrong, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(wrong, "; ")
}
