package upkeep

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/indicatordb"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// maxNamedIndicators is the number of indicators that the warning of an erasure names.
const maxNamedIndicators = 20

// orderIndicator writes the erasure of an indicator, removes it, and returns the ID of the erasure.
func orderIndicator(ctx context.Context, tx bun.Tx, own federation.SiteID, n NewErasure,
	at time.Time) (id string, err error) {
	err = withEraser(ctx, tx, own, "", at, func(x *eraser) error {
		i, err := indicatordb.FindErasable(ctx, tx, n.ID)
		if err != nil {
			return err
		}
		label := federation.DefaultTLP
		if n.ThisSiteOnly || !i.MayHaveLeft {
			label = federation.TLPAmberStrict
		} else if i.Site != own {
			conflict := fault.New(fault.Conflict, "only %s, which added the indicator, can erase it at all sites: ask there",
				i.Site)
			conflict.Fields = []fault.Field{{Name: "this_site_only", Allowed: "set it to erase the copy of this site"}}
			return conflict
		}
		b := federation.ErasureBody{Target: n.Target, Reason: n.Reason, Indicator: i.ID}
		b.IsForAll = !n.ThisSiteOnly && !i.MayHaveLeft
		id, err = x.write(ctx, federation.AboutIndicators(i.Site), b, label)
		return err
	})
	return id, err
}

// remainingIndicators returns a warning if indicators have values of the alert that an order erases.
func (x *eraser) remainingIndicators(ctx context.Context, n NewErasure) (warnings []string, err error) {
	if n.Target != federation.EraseAlert || x.alert == nil {
		return nil, nil
	}
	found, err := indicatordb.WithValuesOf(ctx, x.tx, *x.alert)
	if err != nil || len(found) == 0 {
		return nil, err
	}
	var names []string
	for _, i := range found[:min(len(found), maxNamedIndicators)] {
		names = append(names, fmt.Sprintf("%.200s (%s)", i.Value, i.Site))
	}
	if more := len(found) - len(names); more > 0 {
		names = append(names, fmt.Sprintf("and %d more", more))
	}
	return []string{"These indicators have values of the alert, and remain: " + strings.Join(names, ", ") +
		". To erase one, run `auroramesh erase indicator VALUE` at its site."}, nil
}
