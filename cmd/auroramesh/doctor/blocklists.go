package doctor

import (
	"context"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/internal/indicator/blocklist"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/function"
)

// blockLists notes the values that stay out of the block lists, with the reason. This is no finding,
// because a site may only want to watch them. Nor is a missing answer: another check reports a stopped function.
func blockLists(ctx context.Context, p *probe) []Finding {
	report, err := function.Ask(ctx, p.bus, p.bus.Site().ID, blocklist.Awaiting, ask.None{})
	if err != nil {
		p.notes = []string{"The unconfirmed values are unknown: " + fault.Of(err).Message}
		return nil
	}
	for _, line := range blocklist.Notes(report.Field(), "") {
		p.notes = append(p.notes, output.Plain(line))
	}
	return nil
}
