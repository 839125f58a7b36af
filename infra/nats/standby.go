package nats

import (
	"slices"

	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// permissions returns the permissions of a peer. The standby has those of all peers, because their messages pass
// through it. A wildcard for the site would also open the streams and inboxes of the primary.
func (a Access) permissions(peer federation.SiteID) (publish, subscribe []string) {
	if peer != a.Standby {
		return Permissions(peer)
	}
	for _, p := range a.Peers {
		pub, sub := Permissions(p.Site)
		publish, subscribe = append(publish, pub...), append(subscribe, sub...)
	}
	slices.Sort(publish)
	slices.Sort(subscribe)
	return slices.Compact(publish), slices.Compact(subscribe)
}

// ownAnswers returns the subjects on which the functions of a site answer each other, also with alerts that are not
// shared. The answers of peers arrive on the same subjects, so a hub may subscribe to them. They must not leave the
// site.
func ownAnswers(site federation.SiteID) string { return subject.Inbox(site) + ".>" }

// Confine returns the configuration of a leaf whose hub can neither read the answers within the site, nor use the
// consumers of other streams than that of shared alerts. [Leaf] lacks these subjects, because they contain the site. ok
// is false if the configuration lacks the lists of denied subjects. The server reads them at a restart, and at a reload
// that changes its addresses.
func Confine(leaf string, site federation.SiteID) (conf string, ok bool) {
	imports := []string{"$SYS.>", "$JS.*.API.CONSUMER.LEADER.>", "$JS.*.API.CONSUMER.PEER.>", "$JS.*.API.CONSUMER.UNPIN.>"}
	for _, stream := range []string{subject.EventStream(site), subject.TickStream(site), subject.DeadLetterStream(site),
		subject.RefusalStream(site), subject.RestrictionStream(site), subject.ReceiptStream(site)} {
		imports = append(imports, subject.ConsumerInfo(site, stream, "*"), subject.ConsumerNext(site, stream, "*"))
	}
	return deny(leaf, []string{"$SYS.>", ownAnswers(site)}, imports)
}
