package invoke

import (
	"cmp"
	"context"
	"strings"

	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/store/functiondb"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// replay queues the next page of the alerts that match a query, newest first. So alerts that arrive meanwhile are not
// part of it.
func (v invoker) replay(ctx context.Context, r ask.FunctionReplay) (done ask.FunctionReplayed, err error) {
	f, err := v.store.OwnFunction(ctx, r.Name)
	if err != nil {
		return done, err
	}
	kind := federation.EventAlertCreated
	if !f.Has(federation.OnAlert) {
		if kind = federation.EventAlertChanged; !f.Has(federation.OnAlertChanged) {
			return done, fault.New(fault.Conflict,
				"alerts do not start the function %s: a replay needs the trigger alert or alert.changed", f.Name)
		}
	}
	q := ask.QueryRequest{Me: access.PersonOf(ctx).Name, Limit: federation.MaxPageLimit, Uncounted: true, Brief: true}
	terms, err := query.Parse(r.Query, v.now(), q.Me)
	if err != nil {
		return done, err
	}
	if q.After, err = federation.ParseCursor("after", r.After); err != nil {
		return done, err
	}
	q.Query = terms.String() + " " + query.Stored(f.Query)
	page, err := function.Ask(ctx, v.bus, v.site, ask.QueryAlerts, q)
	if err := cmp.Or(err, page.CheckExact()); err != nil {
		return done, err
	}
	var calls []functiondb.Call
	for _, a := range page.Items {
		if !strings.HasPrefix(a.Sensor(), federation.FunctionPrefix) {
			c := v.newCall(f.Name, kind)
			c.AlertID, c.Event.Replay = a.ID, true
			calls = append(calls, c)
		}
	}
	if done.Queued, err = v.store.AddCalls(ctx, calls, v.now()); err != nil {
		return done, err
	}
	v.announce(ctx, subject.InvokeCalls(v.site), f.Name)
	done.Next = page.Next.String()
	return done, nil
}
