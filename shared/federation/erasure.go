package federation

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/shared/fault"
)

// The kinds of entries about erasures. docs/use/erasure.md describes the rules.
const (
	EntryErasure       EntryKind = "erasure"        // its body is an [ErasureBody]
	EntryErasureResult EntryKind = "erasure_result" // its body is an [ErasureResultBody]
)

// ErasureTarget says what an erasure removes.
type ErasureTarget string

// The targets.
const (
	EraseEntry  ErasureTarget = "entry"   // a note, a file, or the copy of an alert in a case
	EraseRawLog ErasureTarget = "raw_log" // the raw logs of an alert and its records
	EraseAlert  ErasureTarget = "alert"   // the content of an alert, and its timeline
	// EraseIndicator removes an indicator with its sightings.
	EraseIndicator ErasureTarget = "indicator"
)

// ErasureTargets returns every target.
func ErasureTargets() []ErasureTarget {
	return []ErasureTarget{EraseEntry, EraseRawLog, EraseAlert, EraseIndicator}
}

// ErasureTargetForm lists the targets for error messages.
const ErasureTargetForm = "entry, raw_log, alert or indicator"

// ErasureBody is the body of an [EntryErasure], which is about the alert, the case or the indicators with the content.
type ErasureBody struct {
	Target ErasureTarget `json:"target"`
	Reason string        `json:"reason"`
	Entry  *ErasedEntry  `json:"entry,omitempty"` // set for [EraseEntry]
	// Indicator is set for [EraseIndicator]. It is a hash of the site, the type and the value.
	Indicator string `json:"indicator,omitempty"`
	// IsForAll is set if the erasure stays at its site only because its alert or indicator has not left this site.
	IsForAll bool `json:"for_all,omitempty"`
}

// ErasedEntry contains the fields that remain of an entry. Its own signature covers the erased body, so the erasure
// signs them instead.
type ErasedEntry struct {
	ID       string    `json:"id"`
	Site     SiteID    `json:"site_id"`
	Kind     EntryKind `json:"kind"`
	Order    int64     `json:"order"`
	At       time.Time `json:"at"`
	Person   string    `json:"person,omitempty"`
	Verified bool      `json:"verified,omitempty"`
	TLP      TLP       `json:"tlp"`
	AlertID  string    `json:"alert_id,omitempty"` // of the copy in an [EntryCaseAlert]
}

// ErasureResultBody is the body of an [EntryErasureResult], with which a site answers an erasure.
type ErasureResultBody struct {
	Erased  bool           `json:"erased"` // false if the author had no right to erase the content
	Remains ErasureRemains `json:"remains,omitempty"`
}

// ErasureRemains says in which files of a site erased content can remain. It is empty if there are none.
type ErasureRemains string

// The files that an erasure cannot clean completely.
const (
	RemainsInPostgres    ErasureRemains = "postgresql"
	RemainsInLargeSQLite ErasureRemains = "large_sqlite"
)

// AboutErasure returns the value of [Entry.About] for the results of an erasure.
func AboutErasure(author SiteID, id string) string { return "erasure/" + string(author) + "/" + id }

// isErasureResultFor reports whether the entry answers an erasure of the given site.
func (e Entry) isErasureResultFor(author SiteID) bool {
	return e.Kind == EntryErasureResult && strings.HasPrefix(e.About, AboutErasure(author, ""))
}

// Erasure returns the body of an [EntryErasure]. ok is false for other entries and for an invalid body.
func (e Entry) Erasure() (b ErasureBody, ok bool) {
	if e.Kind != EntryErasure || !e.read(&b) {
		return b, false
	}
	if b.Target == EraseIndicator {
		_, hasAuthor := e.IndicatorAuthor()
		return b, hasAuthor && entryIDPattern.MatchString(b.Indicator)
	}
	if b.Target != EraseEntry {
		_, _, isAlert := e.Alert()
		return b, isAlert && slices.Contains(ErasureTargets(), b.Target)
	}
	return b, b.Entry != nil && b.Entry.Order < e.Order && isErasable(b.Entry.Kind) && b.Entry.Remains(e).Validate() == nil
}

func isErasable(k EntryKind) bool { return k == EntryNote || k == EntryEvidence || k == EntryCaseAlert }

// Erasable returns the fields that remain if the entry is erased. The error is Conflict if it has no content to erase.
func (e Entry) Erasable() (*ErasedEntry, error) {
	var alert CaseAlertBody
	switch {
	case e.IsErased():
		return nil, fault.New(fault.Conflict, "the entry %s is erased already", e.ID)
	case !isErasable(e.Kind), e.Kind == EntryCaseAlert && (!e.read(&alert) || alert.Copy == nil || alert.Origin != e.Site):
		return nil, fault.New(fault.Conflict,
			"the entry %s of the kind %s cannot be erased: use a note, a file or the copy of an alert", e.ID, e.Kind)
	}
	return &ErasedEntry{e.ID, e.Site, e.Kind, e.Order, e.At, e.Person, e.Verified, e.TLP, alert.ID}, nil
}

// erasedBody is the body of an erased entry. The first field marks it.
type erasedBody struct {
	Erasure string `json:"erased"`
	Origin  SiteID `json:"site_id,omitempty"`
	AlertID string `json:"id,omitempty"`
}

// Remains returns the entry that takes the place of the erased one. It has no signature and never leaves its site.
func (r ErasedEntry) Remains(erasure Entry) Entry {
	b := erasedBody{Erasure: erasure.ID}
	if r.AlertID != "" {
		b.Origin, b.AlertID = r.Site, r.AlertID
	}
	body, err := Marshal(b)
	if err != nil {
		panic(err) // cannot fail for texts
	}
	return Entry{
		ID: r.ID, Site: r.Site, Kind: r.Kind, About: erasure.About, Order: r.Order, At: r.At, Person: r.Person,
		Verified: r.Verified, TLP: r.TLP, Body: body,
	}
}

// IsErased reports whether the content of the entry was erased.
func (e Entry) IsErased() bool { return bytes.HasPrefix(e.Body, []byte(`{"erased":"`)) }

// MayErase reports whether all sites obey an erasure by the given site: if it wrote the entry, raised the alert, added
// the indicator, or owned the case. The parameter owner is the owner of the case, or empty.
func (b ErasureBody) MayErase(site SiteID, about string, owner SiteID) bool {
	if b.Target == EraseIndicator {
		return about == AboutIndicators(site)
	}
	origin, _, isAlert := Entry{About: about}.Alert()
	return b.Target == EraseEntry && b.Entry.Site == site || isAlert && origin == site || owner == site
}

// IsNeededByHolderOf reports whether an erasure has stayed at its site by mistake, because a peer has the given version
// of its alert. This is not so if the site has erased a part of the alert, then shared the rest, and then was restored.
func (e Entry) IsNeededByHolderOf(returned Alert, restoredAt time.Time) bool {
	b, _ := e.Erasure()
	isSharedLater := b.Target != EraseAlert && e.At.Before(returned.UpdatedAt) && e.At.Before(restoredAt)
	return b.IsForAll && !isSharedLater
}

// MayHaveLeft reports whether a peer may have, or have had, an alert.
func (a Alert) MayHaveLeft() bool {
	return a.Origin != nil || a.SharedSeverity.Valid() || a.RecoveredFrom != ""
}

// IsErasedIn reports whether a shared alert or an event, as JSON, contains content that this erasure removes. A message
// that cannot be decoded counts if it contains the ID of the alert.
func (e Entry) IsErasedIn(message []byte) bool {
	origin, id, isAlert := e.Alert()
	if !isAlert || !bytes.Contains(message, []byte(id)) {
		return false
	}
	b, _ := e.Erasure()
	var m struct {
		SharedAlert
		Alert *Alert `json:"alert"`
		// FailedFor is in the dead letter of an own function, whose error can quote the alert.
		FailedFor string `json:"failed_for"`
	}
	switch {
	case b.Target == EraseEntry:
		return false
	case json.Unmarshal(message, &m) != nil:
		return true
	case m.FailedFor != "":
		return m.FailedFor == e.About
	case m.Alert != nil:
		return AboutOf(origin, *m.Alert) == e.About &&
			(hasRawLog(m.Alert.RawLog, m.Alert.Description) || b.Target == EraseAlert && !m.Alert.isWhollyErased())
	}
	hasContent := m.Retraction == nil || m.Retraction.HasOwnReason()
	isAbout := m.OriginSite == origin && m.OriginID == id
	return isAbout && (hasRawLog(string(m.RawLog), m.Description) || b.Target == EraseAlert && hasContent)
}

// hasRawLog reports whether an alert has content that the erasure of its raw log removes.
func hasRawLog(rawLog, description string) bool {
	return rawLog != "" || firstDescription(description) != description
}

// erasedReason replaces the reason for the retraction of an erased alert.
const erasedReason = "its content was erased"

// HasOwnReason reports whether a person has written the reason, so that an erasure must remove it. r may be nil.
func (r *Retraction) HasOwnReason() bool {
	return r != nil && r.Reason != erasedReason && r.Reason != labelRetraction && r.Reason != hiddenReason
}

// Erased returns the retraction without a reason that a person has written. r may be nil.
func (r *Retraction) Erased() *Retraction {
	if !r.HasOwnReason() {
		return r
	}
	return &Retraction{At: r.At, Reason: erasedReason}
}

// isWhollyErased reports whether an alert has no content left. Version 0.6.0 keeps the reason of a retraction.
func (a Alert) isWhollyErased() bool { return a.Erased == EraseAlert && !a.Retraction.HasOwnReason() }

// erasedTitle replaces the title of an erased alert.
const erasedTitle = "Erased alert"

// Erase returns the alert without its raw log or its whole content. If that is a change of a local alert, the peers
// get its next version at the time shareAt, so that peers that do not know erasures drop as much as they can.
func (a Alert) Erase(target ErasureTarget, at, shareAt time.Time) Alert {
	if a.isWhollyErased() || (a.Erased != "" && target != EraseAlert) {
		return a
	}
	at = at.UTC().Truncate(time.Microsecond)
	if a.Origin == nil {
		a = a.Postpone(shareAt)
		if target == EraseAlert && a.SharedSeverity.Valid() && a.Retraction.HasOwnReason() { // the peers have the reason
			a.ScheduleShare(shareAt.UTC().Truncate(time.Microsecond))
		}
	}
	a.Erased, a.UpdatedAt = target, at
	switch {
	case target != EraseAlert:
	case a.Origin == nil && a.Retraction == nil:
		a.Retraction, a.Attention = &Retraction{At: at, Reason: erasedReason}, nil
	case a.Origin != nil && !a.IsClosed(): // only the origin can retract it
		a.setStatus(Resolved, at)
	}
	return a.without(target)
}

// without returns the alert without the content that an erasure removes. The target may be empty.
func (a Alert) without(target ErasureTarget) Alert {
	if target != "" {
		a.RawLog, a.Tracking.FormerTitle, a.Tracking.FormerAssets, a.Tracking.FormerIOCs = "", "", nil, nil
		a.Description = firstDescription(a.Description) // the others quote their raw logs, or parts of them
	}
	if target == EraseAlert {
		a.Title, a.Description, a.AssetType, a.ExternalID, a.AssetsTotal = erasedTitle, "", "", "", 0
		a.AffectedAssets, a.IOCs, a.MitreTechniques, a.Tracking.Removed = []string{}, []IOC{}, []string{}, nil
		a.Retraction = a.Retraction.Erased()
	}
	return a
}

// ErasureKey returns the key by which a site recognises the records of an alert after its erasure. It is the match key,
// regardless of mute rules. It is empty for an alert of a peer.
func (a Alert) ErasureKey() string {
	if a.Origin == nil && a.MatchKey == "" { // stored by version 0.1.0
		a.MatchKey, _ = matchKey(a)
	}
	return strings.TrimPrefix(a.MatchKey, mutedKey)
}

// EraseIn returns a record after an earlier erasure of an alert with the same key. A record that was observed after the
// erasure is a new event and stays whole. isErased reports whether the record must not be stored at all.
func (r Record) EraseIn(target ErasureTarget, erasedAt time.Time) (next Record, isErased bool) {
	if r.ObservedAt != nil && r.ObservedAt.After(erasedAt) {
		return r, false
	}
	r.RawLog = ""
	return r, target == EraseAlert && r.ObservedAt != nil
}

// ErasureState says how far an erasure has come at one site.
type ErasureState string

// The states of an erasure at a site.
const (
	ErasureConfirmed   ErasureState = "confirmed"
	ErasureWaiting     ErasureState = "waiting"
	ErasureUnreachable ErasureState = "unreachable" // the site erases the content when it returns
	ErasureTooOld      ErasureState = "too_old"     // the site erases the content after its upgrade
	ErasureRejected    ErasureState = "rejected"    // the site does not know that the author has the right
)

// ErasureStates returns every state.
func ErasureStates() []ErasureState {
	return []ErasureState{ErasureConfirmed, ErasureWaiting, ErasureUnreachable, ErasureTooOld, ErasureRejected}
}

// Erasure is an erasure that a person at this site has ordered, with its state at each site that may have the content.
type Erasure struct {
	ID     string        `json:"id"`
	Target ErasureTarget `json:"target"`
	About  string        `json:"about"`
	Reason string        `json:"reason"`
	Person string        `json:"person,omitempty"`
	At     time.Time     `json:"at"`
	Sites  []SiteErasure `json:"sites"` // this site first
	// Warning says which of the content remains at this site. It is only set in the answer to the order.
	Warning string `json:"warning,omitempty"`
}

// SiteErasure is the state of an erasure at one site.
type SiteErasure struct {
	Site    SiteID         `json:"site_id"`
	State   ErasureState   `json:"state"`
	At      *time.Time     `json:"at,omitempty"` // of the answer
	Remains ErasureRemains `json:"remains,omitempty"`
}

// IsWaiting reports whether a reachable site has not answered yet.
func (e Erasure) IsWaiting() bool {
	return slices.ContainsFunc(e.Sites, func(s SiteErasure) bool { return s.State == ErasureWaiting })
}

// ErasureStateAt returns the state of an erasure at a peer, from the entries about its results.
func ErasureStateAt(peer Site, results []Entry) SiteErasure {
	for _, e := range slices.Backward(results) {
		var result ErasureResultBody
		switch {
		case e.Site != peer.ID || e.Kind != EntryErasureResult || !e.read(&result):
		case result.Erased:
			return SiteErasure{peer.ID, ErasureConfirmed, &e.At, result.Remains}
		default:
			return SiteErasure{peer.ID, ErasureRejected, &e.At, ""}
		}
	}
	switch {
	case peer.Sharing == nil && peer.LastHeartbeatAt != nil:
		return SiteErasure{Site: peer.ID, State: ErasureTooOld}
	case peer.Status != Online:
		return SiteErasure{Site: peer.ID, State: ErasureUnreachable}
	}
	return SiteErasure{Site: peer.ID, State: ErasureWaiting}
}

// ErasureLimits names the copies that no erasure reaches.
const ErasureLimits = "Backups, exports and notifications that were sent are out of reach. " +
	"Change a password that was exposed."

// ErasureFileRemains is the warning if an erased entry was not the only one that names its file.
const ErasureFileRemains = "A file remains, because it is also attached elsewhere. Erase these entries too."
