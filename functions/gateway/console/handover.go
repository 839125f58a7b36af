package console

import (
	"fmt"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// handover is the last offer of a case, as the page of the case and the list of cases show it.
type handover struct {
	federation.Offer
	Case federation.Case
	// Before, Peer and After are the heading. Peer is the name of a site.
	Before, Peer, After string
	Icon, Text          string
	Command             string // what an operator can run
	HasTexts            bool   // whether to show the four texts of the offer
	Action              string // what the reader may do: answer, withdraw, offer or nothing

	Short, ShortIcon, Class string // the offer in the list of cases
}

// newHandover returns the last offer of a case, or nil if there is nothing to say about it.
func (k *Console) newHandover(c federation.Case, sites siteBook, mayWrite bool) *handover {
	if c.Offer == nil || c.Closed && c.Offer.State != federation.OfferOpen {
		return nil
	}
	o, own := *c.Offer, k.Site.ID
	from, to := sites.name(o.From), sites.name(o.To)
	h := &handover{Offer: o, Case: c, Peer: to}
	switch {
	case o.State == federation.OfferOpen && o.Withdrawn:
		h.Before, h.After, h.Text = "Withdrawn,", "has not answered", "A new offer is possible after its answer."
		h.Short, h.ShortIcon = "Withdrawn, no answer from "+to, "clock"
		if o.From == own {
			h.Text += " If " + to + " never returns, an operator runs"
			h.Command = "auroramesh sites forget " + string(o.To)
		}
	case o.State == federation.OfferOpen && o.To == own:
		h.Before, h.Peer, h.HasTexts, h.Action = "Offered by", from, true, "answer"
		h.Text = from + " owns the case until this site accepts."
		h.Short, h.ShortIcon = "Offered to this site", "clock"
	case o.State == federation.OfferOpen:
		h.Before, h.HasTexts = "Offered to", true
		h.Text = fmt.Sprintf("No answer. %s owns the case until %s accepts.", sites.subject(o.From), to)
		if sites.isAway(o.To) {
			h.Text = "No answer. " + sites.unreachable(o.To) + ". It may have the offer and may have accepted it."
			if slices.Contains(sites.pending[o.ID], o.To) && len(c.Sites) == 2 { // a third site could have forwarded it
				h.Text = "No answer. " + sites.unreachable(o.To) + " and receives the offer when its link is up."
			}
		}
		h.Short, h.ShortIcon = "Offered to "+to+", no answer", "clock"
		if o.From == own {
			h.Action = "withdraw"
		}
	case o.State == federation.OfferAccepted && o.To == own:
		h.Before, h.Peer, h.HasTexts, h.Text = "Accepted from", from, true, "This site owns the case."
	case o.State == federation.OfferAccepted && o.Withdrawn && o.From == own:
		h.Icon, h.Before, h.Peer = "slow", "Withdrawn too late", ""
		h.Text = fmt.Sprintf("%s accepted before the withdrawal arrived. %s owns the case, this site takes part.", to, to)
		h.Short, h.ShortIcon, h.Class = "Withdrawn too late", "slow", "warn"
	case o.State == federation.OfferRejected && !o.Withdrawn && o.From == own:
		h.Before, h.Text, h.Action = "Rejected by", "This site owns the case. You can offer it again.", "offer"
		if reason := strings.TrimSpace(o.Reason); reason != "" {
			h.Text = "Reason: " + strings.TrimSuffix(reason, ".") + ". " + h.Text
		}
		h.Short, h.ShortIcon = "Rejected by "+to, "cut"
	case o.State == federation.OfferEnded && o.From == own:
		h.Before, h.After, h.Action = "Offered to", "which never answered", "offer"
		h.Text = "An operator has ended the offer. This site owns the case. You can offer it again."
		h.Short, h.ShortIcon = "Ended, no answer from "+to, "cut"
	default:
		return nil
	}
	if !mayWrite {
		h.Action = ""
	}
	return h
}
