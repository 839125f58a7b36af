package findings

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// text is the wording of a finding. NAME stands for the name of its subject with the role of a hub, ID for its ID, LOSS
// for the lost echoes, EXPIRY for the end of its certificate, and REMOVE for the step after its loss.
type text struct{ title, detail, nextStep string }

const inviteAgain = "auroramesh invite ID --again at the primary, and auroramesh join at ID."

var texts = map[federation.MeshFindingKind]text{
	federation.FindingNoHub: {"No connection to NAME", "Either it has failed, or the line of this site.",
		"Check that ID runs, and that no firewall blocks its port for sites, by default 7422."},
	federation.FindingCutOff: {"NAME is cut off", "Its line or its machine has failed.",
		"Check that it runs, and run auroramesh doctor there." + ifGone},
	federation.FindingStopped: {"NAME is stopped", "It has announced its shutdown.",
		"Start it. If it runs, run auroramesh doctor there." + ifGone},
	federation.FindingExpired: {"The certificate of NAME has expired", "It was valid until EXPIRY.", "Run " + inviteAgain},
	federation.FindingRevoked: {"NAME is revoked", "It gets no alerts and no answers.",
		"If it is gone for good, run auroramesh authority retire ID at the primary. " +
			"To connect it again, run " + inviteAgain},
	federation.FindingRejected: {"NAME is rejected", "Its signing key is not the pinned one, or a permission is missing.",
		"Run auroramesh doctor, whose checks keys and permissions name the change."},
	federation.FindingDuplicate: {title: "NAME runs on two machines"},
	federation.FindingSilent: {"NAME does not answer", "Its line drops all packets, or its functions do not run.",
		"Run auroramesh doctor at ID."},
	federation.FindingLossy: {"NAME loses packets", "LOSS of the recent echoes were lost, so alerts may arrive late.",
		"Check the network between ID and its hub."},
	federation.FindingLate: {"NAME sends no heartbeats", "Its last heartbeat is too old.",
		"Run auroramesh doctor at ID."},
	federation.FindingStalled: {"NAME stores no alerts", "The link works, but it confirms no alerts of this site.",
		"Run auroramesh doctor at ID, and check the log of its function alertsink."},
	federation.FindingClock: {"The clock of NAME differs", "It differs by more than 30 s, so its times are misleading.",
		"Set the clocks by NTP."},
}

// ownTexts replace texts if the subject is the local site.
var ownTexts = map[federation.MeshFindingKind]text{
	federation.FindingCutOff: {"NAME is cut off", "No other site is connected to it.",
		"Check the network of this machine, and that no firewall blocks its port for sites, by default 7422."},
	federation.FindingLate: {"NAME receives no heartbeats", "The heartbeats of all peers are too old.",
		"Check that the functions healthsink and linkprobe run at ID."},
	federation.FindingStalled: {"NAME delivers no alerts", "The links work, but no peer confirms alerts of this site.",
		"Run auroramesh doctor at ID, and check the log of its NATS server."},
}

var (
	relayText = text{"The relay NAME is cut off", "None of its sites answers.",
		"Check that its NATS server runs, and its routes or gateways to the other relays."}
	rejectedByHubText = text{"NAME is rejected", "A hub rejects its certificate.",
		"If it was revoked on purpose, REMOVE. Otherwise, run " + inviteAgain}
)

// ifGone ends the next step for a site that has been away for suggestRemovalAfter. A removal has no undo.
const ifGone, suggestRemovalAfter = " If it is gone for good, REMOVE.", time.Hour

// describe sets the texts of a finding that the link to p shows.
func (m *mesh) describe(f *federation.MeshFinding, p *peer) {
	t := texts[f.Kind]
	switch own, hasOwn := ownTexts[f.Kind]; {
	case f.Subject == m.own.ID && hasOwn:
		t = own
	case f.Kind == federation.FindingCutOff && m.byID[f.Subject] == nil:
		t = relayText
	case f.Kind == federation.FindingRejected && p.isRejectedByHub():
		t = rejectedByHubText
	case f.Subject == p.ID && m.isMissingOnlyHere(p):
		t.detail = "The hub " + string(m.own.Hub) + " reports no fault of it, so perhaps only this site does not reach it."
		t.nextStep = "If ID works, look for denied or mapped subjects in the NATS settings of both sites and the hub." +
			ifGone
	}
	var expiry time.Time
	if p.Roster != nil {
		expiry = p.Roster.ValidUntil
	}
	remove := "run auroramesh sites forget " + string(f.Subject) + ", which also ends its indicators"
	if p.Roster != nil && p.Roster.ID != "" { // the mesh has an authority
		remove = "run auroramesh authority retire " + string(f.Subject) + " at the primary"
	}
	if f.Subject == m.primary.ID {
		remove = "restore its backup, or run auroramesh promote at another site"
		if m.standby.ID != "" {
			remove = "restore its backup, or run auroramesh promote --prepare at " + string(m.standby.ID)
		}
	}
	if age := p.link.HeartbeatAgeSeconds; age != nil && *age < suggestRemovalAfter.Seconds() && f.Subject != m.primary.ID {
		t.nextStep = strings.TrimSuffix(t.nextStep, ifGone)
	}
	fill := strings.NewReplacer("NAME", m.name(f.Subject), "ID", string(f.Subject), "REMOVE", remove,
		"LOSS", fmt.Sprintf("%.0f %%", 100*p.loss()), "EXPIRY", expiry.UTC().Format("2006-01-02 15:04 UTC")).Replace
	f.Title, f.Detail, f.NextStep = strings.TrimSuffix(fill(t.title), ","), fill(t.detail), fill(t.nextStep)
	isOwnAttempt := f.Alone && f.Kind != federation.FindingStopped
	if e := p.link.ConnectionError; e != nil && (isOwnAttempt || f.Kind == federation.FindingDuplicate) {
		f.Detail, f.NextStep = "Cause: "+e.Problem+".", e.Solution
	}
	if m.mayBeSplit(*f) {
		f.NextStep = "Check the line between the primary and the standby, and ask one of the missing sites whether it " +
			"reaches the primary. Do not promote a site until you know that the primary is gone."
	}
	f.Detail += m.consequence(*f, p)
}

// isMissingOnlyHere reports whether the hub of the local site has had time to notice that a peer is missing, and does
// not report it.
func (m *mesh) isMissingOnlyHere(p *peer) bool {
	hub := m.byID[m.own.Hub]
	if hub == nil || hub.symptom != "" || !p.isMissing() || p.link.Probe.Path.Applies() {
		return false
	}
	report, at := hub.link.Probe.Reach, hub.link.LastHeartbeatAt
	return report != nil && report.IsHub && report.Unreached[p.ID] == "" && at != nil && at.Sub(p.link.Since) > sameOutage
}

// mayBeSplit reports whether sites stay behind an unreachable primary, although they could use the standby.
func (m *mesh) mayBeSplit(f federation.MeshFinding) bool {
	return f.Kind == federation.FindingCutOff && f.Subject == m.primary.ID && m.standby.ID != "" && !f.Alone &&
		len(f.Affected) > 0
}

// Mention reports whether one of the findings contains the error. That about a stopped hub does not.
func Mention(found []federation.MeshFinding, e *federation.ConnectionError) bool {
	return slices.ContainsFunc(found, func(f federation.MeshFinding) bool { return strings.Contains(f.Detail, e.Problem) })
}

// name returns the name of a site or relay as the subject of a sentence.
func (m *mesh) name(id federation.SiteID) string {
	s := federation.Site{ID: id}
	if p := m.byID[id]; p != nil {
		s = p.Site
	} else if id == m.own.ID {
		s = m.own
	}
	name := cmp.Or(s.Name, string(id))
	if s.Role == federation.RolePrimary || s.Role == federation.RoleStandby {
		return name + ", the " + string(s.Role) + ","
	}
	return name
}

// consequence returns the sentences about the effect of a finding on the mesh, each after a space.
func (m *mesh) consequence(f federation.MeshFinding, p *peer) (text string) {
	switch {
	case p.answers() || f.Status != federation.Down:
		return ""
	case f.Alone && len(f.Affected) > 0:
		return " This site works alone, and does not know the state of the others."
	case f.Alone:
		return " This site works alone."
	case len(f.Affected) == 1:
		text = " " + m.name(f.Affected[0]) + " is reached only through it."
	case len(f.Affected) > 1:
		text = fmt.Sprintf(" %d other sites are reached only through it.", len(f.Affected))
	}
	switch {
	case m.mayBeSplit(f):
		text += " The mesh may be split: the primary may still serve the missing sites."
	case f.Subject == m.primary.ID && m.standby.ID != "":
		text += " The mesh works through " + cmp.Or(m.standby.Name, string(m.standby.ID)) + ". No site can join meanwhile."
	case f.Subject == m.standby.ID:
		text += " Until it returns, the mesh depends on the primary."
	}
	return text
}

// summary returns the state of the mesh in one line.
func (m *mesh) summary() string {
	switch n := len(m.found); {
	case n > 0:
		return WithMore(m.found[0].Title, n-1)
	case len(m.peers) == 0:
		return "No other site is known yet"
	case len(m.peers) == 1:
		return "Both sites are connected"
	}
	return fmt.Sprintf("All %d sites are connected", len(m.peers)+1)
}

// WithMore returns the title of the worst problem, followed by the number of the others.
func WithMore(title string, more int) string {
	switch more {
	case 0:
		return title
	case 1:
		return title + ", and 1 more problem"
	}
	return fmt.Sprintf("%s, and %d more problems", title, more)
}
