package erase

import (
	"context"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

type indicatorCmd struct {
	orderFlags
	Value string            `arg:"" help:"Value of the indicator. It may be defanged, and the indicator can have ended."`
	Site  federation.SiteID `default:"local" placeholder:"SITE_ID" help:"Site that has added it (default: this site)."`
}

// Run erases the indicators of one site that have a value.
func (c *indicatorCmd) Run(ctx context.Context, env *program.Env, client *apiclient.Client) error {
	if _, value, err := federation.ReadValue("", c.Value); err == nil { // any other text can still be an asset
		c.Value = value
	}
	all, err := apiclient.All(ctx, func(ctx context.Context, p ask.Page) (ask.List[federation.Indicator], error) {
		return client.Indicators(ctx, federation.IndicatorQuery{
			Page: p, Text: c.Value, State: federation.IndicatorsAll, Site: c.Site,
		})
	})
	if err != nil {
		return err
	}
	isOther := func(i federation.Indicator) bool { return !strings.EqualFold(i.Value, c.Value) }
	found := slices.DeleteFunc(all.Items, isOther)
	if len(found) == 0 {
		site := string(c.Site)
		if c.Site == federation.OriginLocal {
			site = "this site"
		}
		return fault.New(fault.NotFound, "no indicator of %s has the value %q: for one of another site, use --site", site,
			c.Value)
	}
	for _, i := range found {
		if err := c.order(ctx, env, federation.EraseIndicator, i.STIXID); err != nil {
			return err
		}
	}
	return nil
}
