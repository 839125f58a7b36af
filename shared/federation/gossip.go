package federation

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/auroramesh/auroramesh/shared/fault"
)

// GossipVersion is the version of the gossip payload that this program supports.
const GossipVersion = 1

// Gossip is the state that a site publishes to its peers at every heartbeat interval.
type Gossip struct {
	Version         int       `json:"version"`
	SiteID          SiteID    `json:"site_id"`
	SiteName        string    `json:"site_name"`
	Tier            Tier      `json:"tier"`
	SoftwareVersion string    `json:"software_version"`
	SentAt          time.Time `json:"sent_at"` // by the sender's clock
	// Number is the number of this heartbeat, which increases with each heartbeat of the site. It is 0 if the sender
	// does not know the field.
	Number          int64 `json:"number,omitempty"`
	IntervalSeconds int   `json:"interval_seconds"`
	AgentsTotal     int   `json:"agents_total"`
	AgentsOnline    int   `json:"agents_online"`
	// Leaving announces that the site is being stopped on purpose. The next heartbeat of the site revokes the
	// announcement. Sites that do not know the field treat the message as a heartbeat.
	Leaving bool `json:"leaving,omitempty"`
	// Exchange is the exchange mode. If it is missing, the site uses direct mode.
	Exchange Exchange `json:"exchange,omitempty"`
	// PassesFor lists the sites between which the sender, as the primary, forwards alerts.
	PassesFor []SiteID `json:"passes_for,omitempty"`
	// SharedAt is when the newest shared alert of the last hour was raised, by the sender's clock. In relay mode it
	// tells peers that there are alerts to reconcile.
	SharedAt time.Time `json:"shared_at,omitzero"`
	// Links contains the sender's views of its links, but only the views that a receiver may not have yet.
	Links []LinkView `json:"links,omitempty"`
	// LinksSince is a time by the sender's clock. Links contains every link whose view has changed since that time. For
	// other links, a receiver keeps its stored view if it has received gossip from the sender since then. If LinksSince
	// is zero, the views of links that are not in Links are unknown.
	LinksSince time.Time `json:"links_since,omitzero"`
	// LogPosition is the highest position in the sender's site log. It is nil if the sender has no site log.
	LogPosition *int64 `json:"log_position,omitempty"`
	// Policy is the policy that the sender applies. It is nil if the sender does not know policies.
	Policy *PolicyState `json:"policy,omitempty"`
	// Sharing says whether the sender holds its alerts. It is nil if the version of the sender cannot hold them.
	Sharing *SharingState `json:"sharing,omitempty"`
	// Problems lists the kinds of the problems that the sender has.
	Problems []ProblemKind `json:"problems,omitempty"`
	// Lacks lists the peers whose view of their link to the sender is unknown to the sender. They must send it again.
	Lacks []SiteID `json:"lacks,omitempty"`
	// Roster describes the roster of the sender. It is nil for version 0.3.0 and older.
	Roster *RosterState `json:"roster,omitempty"`
	// Hub is the site or relay to which the sender is connected, or empty.
	Hub SiteID `json:"hub,omitempty"`
	// Pulls confirms the pull requests of the peers. It is nil if the sender has not checked them.
	Pulls *PullState `json:"pulls,omitempty"`
	// Reach says which sites the sender does not reach. Every heartbeat must have it, even if it is empty: a sender
	// without it runs version 0.5.0 or older, and gets the hold [HoldOlderPeer].
	Reach *Reach `json:"reach,omitempty"`
	// Statement is the signed statement of the sender about its audiences, if that is new.
	Statement *Entry `json:"statement,omitempty"`
	// ArrivedAt is set by a receiver that stores the gossip later than it has arrived.
	ArrivedAt time.Time `json:"-"`
}

// MaxGossipLinks is the highest number of links in one gossip message.
const MaxGossipLinks = 2000

// MaxLacks is the highest number of peers in Lacks.
const MaxLacks = 500

// MaxPassesFor is the highest number of sites for which a primary forwards alerts.
const MaxPassesFor = 2000

// Validate returns an error for an unknown payload version (Unsupported) and for invalid fields (Invalid).
func (g Gossip) Validate() error {
	if g.Version != GossipVersion {
		return fault.New(fault.Unsupported, "unsupported gossip version %d: this site supports version %d", g.Version,
			GossipVersion)
	}
	var wrong fault.Fields
	if !g.SiteID.Valid() {
		wrong.Add("site_id", string(g.SiteID), SiteIDForm)
	}
	checkText(&wrong, "site_name", g.SiteName, 1, MaxSiteName)
	if !g.Tier.Valid() {
		wrong.Add("tier", string(g.Tier), TierForm)
	}
	checkText(&wrong, "software_version", g.SoftwareVersion, 0, 64)
	if !validTime(g.SentAt) {
		wrong.Add("sent_at", g.SentAt.String(), timeForm)
	}
	if g.Number < 0 {
		wrong.Add("number", strconv.FormatInt(g.Number, 10), "a whole number from 0")
	}
	if g.IntervalSeconds < 1 || g.IntervalSeconds > 86_400 {
		wrong.Add("interval_seconds", itoa(g.IntervalSeconds), "a whole number from 1 to 86400")
	}
	if (Agents{Total: g.AgentsTotal, Online: g.AgentsOnline}).Validate() != nil {
		wrong.Add("agents_total, agents_online", itoa(g.AgentsTotal)+", "+itoa(g.AgentsOnline),
			"0 <= online <= total <= 100000000")
	}
	// Modes of newer versions are accepted, so that their heartbeats count.
	if e := string(g.Exchange); e != "" && !causePattern.MatchString(e) {
		wrong.Add("exchange", e, "1 to 40 of a-z and '_'")
	}
	if len(g.PassesFor) > MaxPassesFor {
		wrong.Add("passes_for", itoa(len(g.PassesFor))+" entries", "at most "+itoa(MaxPassesFor)+" entries")
	}
	for i, id := range first(g.PassesFor, MaxPassesFor) {
		if !id.Valid() {
			wrong.Add("passes_for["+itoa(i)+"]", string(id), SiteIDForm)
		}
	}
	if !g.SharedAt.IsZero() && !validTime(g.SharedAt) {
		wrong.Add("shared_at", g.SharedAt.String(), timeForm)
	}
	if len(g.Links) > MaxGossipLinks {
		wrong.Add("links", itoa(len(g.Links))+" entries", "at most "+itoa(MaxGossipLinks)+" entries")
	}
	for i, l := range first(g.Links, MaxGossipLinks) {
		l.check(&wrong, "links["+itoa(i)+"].")
	}
	if !g.LinksSince.IsZero() && !validTime(g.LinksSince) {
		wrong.Add("links_since", g.LinksSince.String(), timeForm)
	}
	if g.LogPosition != nil && *g.LogPosition < 0 {
		wrong.Add("log_position", strconv.FormatInt(*g.LogPosition, 10), "a whole number from 0")
	}
	if g.Hub != "" && !g.Hub.Valid() {
		wrong.Add("hub", string(g.Hub), SiteIDForm)
	}
	if g.Roster != nil {
		g.Roster.check(&wrong)
	}
	if g.Reach != nil {
		g.Reach.check(&wrong)
	}
	if g.Policy != nil {
		g.Policy.check(&wrong)
	}
	if s := g.Sharing; s != nil && s.Hold != "" && !causePattern.MatchString(string(s.Hold)) {
		wrong.Add("sharing.hold", string(s.Hold), "1 to 40 of a-z and '_'")
	}
	if s := g.Sharing; s != nil {
		checkText(&wrong, "sharing.peers_may_close", s.PeersMayClose, 0, 40)
		checkText(&wrong, "sharing.covered_by", s.CoveredBy, 0, MaxDescription)
	}
	if len(g.Problems) > maxProblemKinds {
		wrong.Add("problems", itoa(len(g.Problems))+" entries", "at most "+itoa(maxProblemKinds)+" entries")
	}
	for i, kind := range first(g.Problems, maxProblemKinds) {
		if !causePattern.MatchString(string(kind)) {
			wrong.Add("problems["+itoa(i)+"]", string(kind), "1 to 40 of a-z and '_'")
		}
	}
	if len(g.Lacks) > MaxLacks {
		wrong.Add("lacks", itoa(len(g.Lacks))+" entries", "at most "+itoa(MaxLacks)+" entries")
	}
	for i, id := range first(g.Lacks, MaxLacks) {
		if !id.Valid() {
			wrong.Add("lacks["+itoa(i)+"]", string(id), SiteIDForm)
		}
	}
	return wrong.Err("the gossip is not valid")
}

// Contradicts reports whether the gossip contradicts the local measurements. This is the case if it arrived over a link
// that seems disconnected, or if the sender cannot reach a site whose link to the local site is not down.
func (g Gossip) Contradicts(own SiteID, links []Link) bool {
	lost := map[SiteID]bool{} // sites that the sender cannot reach
	for _, v := range g.Links {
		if v.Status == Down {
			lost[v.Peer] = true
		}
	}
	return slices.ContainsFunc(links, func(l Link) bool {
		peer := l.Peer(own)
		return peer == g.SiteID && l.Probe.State.Unreachable() || l.Status != Down && lost[peer]
	})
}

var causePattern = regexp.MustCompile(`^[a-z_]{1,40}$`)

func (l LinkView) check(wrong *fault.Fields, prefix string) {
	if !l.Peer.Valid() {
		wrong.Add(prefix+"peer", string(l.Peer), SiteIDForm)
	}
	if l.Status != Healthy && l.Status != LinkDegraded && l.Status != Down {
		wrong.Add(prefix+"status", string(l.Status), "healthy, degraded or down")
	}
	// Causes of newer versions are accepted.
	if l.Cause != "" && !causePattern.MatchString(string(l.Cause)) {
		wrong.Add(prefix+"cause", string(l.Cause), "1 to 40 of a-z and '_'")
	}
	if !validTime(l.At) {
		wrong.Add(prefix+"at", l.At.String(), timeForm)
	}
	if l.Latency != nil && !validTime(l.Latency.MeasuredAt) {
		wrong.Add(prefix+"latency.measured_at", l.Latency.MeasuredAt.String(), timeForm)
	}
}

// MaxSiteName is the longest site name, in characters.
const MaxSiteName = 128

// LastHeartbeat describes the heartbeats that have been received from a site.
type LastHeartbeat struct {
	Number int64     // highest heartbeat number
	Newest time.Time // latest send time of all heartbeats, by the clock of the site
}

// Follows reports whether a heartbeat is newer than all heartbeats received before. An older heartbeat may be a copy
// that somebody sent again to make a stopped site look alive.
//
// A heartbeat is newer if its number is higher or its send time is later. One of the two remains true if the clock of
// the site is set back or its database is restored.
func (g Gossip) Follows(last LastHeartbeat) bool {
	return g.Number > last.Number || g.SentAt.After(last.Newest)
}

func itoa(n int) string { return strconv.Itoa(n) }

// checkText reports an error for text that is not valid UTF-8, that contains a NUL (which PostgreSQL cannot store), or
// whose number of characters is not between lo and hi.
func checkText(wrong *fault.Fields, name, s string, lo, hi int) {
	switch n := utf8.RuneCountInString(s); {
	case !utf8.ValidString(s):
		wrong.Add(name, s, "text in UTF-8")
	case hasNUL(s):
		wrong.Add(name, s, "text without the character U+0000")
	case n < lo && lo == 1:
		wrong.Add(name, "", "is required")
	case n < lo || n > hi:
		wrong.Add(name, s, itoa(lo)+" to "+itoa(hi)+" characters, this has "+itoa(n))
	}
}

const timeForm = "a time in RFC 3339, in UTC from the year 1970 to 9999"

// validTime reports whether t can be stored and written as JSON. The check uses UTC, because a conversion to UTC can
// move the last hours of the year 9999 into the year 10000.
func validTime(t time.Time) bool {
	year := t.UTC().Year()
	return 1970 <= year && year <= 9999
}

func hasNUL(s string) bool { return strings.IndexByte(s, 0) >= 0 }

// PullState says that a pull request waits at each consumer of the sender's alerts, except those in Missing.
type PullState struct {
	Missing []string `json:"missing,omitempty"`
}

// MaxPullsInterval is the longest heartbeat interval with which a site sends a [PullState]. With a longer one, its
// peers would notice a lost request too late.
const MaxPullsInterval = 15 * time.Second
