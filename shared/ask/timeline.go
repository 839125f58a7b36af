package ask

import (
	"cmp"
	"strings"

	"github.com/auroramesh/auroramesh/internal/kit/uuids"
	"github.com/auroramesh/auroramesh/internal/sharing/audience"
	"github.com/auroramesh/auroramesh/internal/sitelog/loggap"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// Endpoints of the functions "timeline" and "sitelog".
var (
	Timeline = Endpoint[AlertID, AlertTimeline]{
		Function: "timeline", Name: "entries", Doc: "return the notes, owners and status changes of an alert at all sites",
	}
	AppendTimeline = Endpoint[NewTimelineEntry, TimelineEntry]{
		Function: "timeline", Name: "append", Doc: "add a note or a file to an alert, or choose its owner",
	}
)

// LogEntries returns the endpoint with which a site reads the site log of a peer. The parameter asker is the site that
// reads.
func LogEntries(asker federation.SiteID) Endpoint[EntriesRequest, EntriesReply] {
	return Endpoint[EntriesRequest, EntriesReply]{
		Function: SiteLog, Name: "entries", Doc: "return the next entries of the site log that a peer may have",
		Subject: func(asked federation.SiteID) string { return subject.Reconcile(asked, asker, "entries") },
		Asker:   subject.ReconcilePeer,
	}
}

// EntriesRequest asks a site for the next entries of its log.
type EntriesRequest struct {
	After int64 `json:"after"` // position up to which the asking site has read this log
	// Recovery asks for the return of lost entries if it has a new value. It is 0 at first.
	Recovery int64 `json:"recovery"`
	// Forwarded is always set. Without it, version 0.6.0 omits the entries of other sites about cases.
	Forwarded bool `json:"forwarded,omitempty"`
	// Reader asks also for the entries that the site forwards in place of their origin.
	Reader *audience.Reader `json:"reader,omitempty"`
	// Loss limits the entries that Recovery asks for.
	Loss loggap.Loss `json:"loss,omitzero"`
	// MaxBytes asks for a smaller page, unless it is 0.
	MaxBytes int `json:"max_bytes,omitempty"`
}

// Validate returns an error for negative numbers and invalid site IDs.
func (r EntriesRequest) Validate() error {
	var wrong fault.Fields
	if r.After < 0 || r.Recovery < 0 {
		wrong.Add("after, recovery", "a negative number", "whole numbers from 0")
	}
	for site := range cmp.Or(r.Reader, &audience.Reader{}).Sites {
		if !site.Valid() {
			wrong.Add("reader.sites", string(site), federation.SiteIDForm)
			break
		}
	}
	return wrong.Err("the request is not valid")
}

// EntriesReply is one page of a site log.
type EntriesReply struct {
	Entries []federation.Entry `json:"entries"`
	// Upto is the position after this page. Entries up to this position are in the page, or not for the asking site.
	Upto int64 `json:"upto"`
	More bool  `json:"more,omitempty"` // another page follows
	// Statements are the signed statements about audiences that the asking site lacks.
	Statements []federation.Entry `json:"statements,omitempty"`
	// Unpinned lists the origins that are away and whose keys the asking site lacks. It gets nothing of them.
	Unpinned []federation.SiteID `json:"unpinned,omitempty"`
}

// AlertTimeline contains everything that people at all sites wrote about an alert, in the same order at every site.
type AlertTimeline struct {
	Items []TimelineEntry `json:"items"`
	// Owners has more than one item if several sites chose an owner without knowing of each other.
	Owners []federation.Owner `json:"owners"`
	// Truncated is set if the oldest entries are missing, because they do not fit in one response.
	Truncated bool `json:"truncated,omitempty"`
	// OriginAway is set for an alert of a peer while this site has no healthy link to that peer.
	OriginAway *federation.AwayOrigin `json:"origin_away,omitempty"`
	// Delayed contains the sites that lack an entry of this site, and to which it has no healthy link.
	Delayed []federation.SiteID `json:"delayed_site_ids,omitempty"`
	// PendingUnknown is set if the function sitelog did not say which sites get the entries, and which lack one.
	PendingUnknown bool `json:"pending_unknown,omitempty"`
}

// TimelineEntry is an entry with the result of checking its signature.
type TimelineEntry struct {
	federation.Entry
	// SignatureVerified is false if another site forwarded the entry and no known key of its author fits.
	SignatureVerified bool `json:"signature_verified"`
	// Void is set for an entry about a case that does not count: see [federation.VoidEntries].
	Void bool `json:"void,omitempty"`
	// BeforeRebuild is set if the site of the entry was rebuilt since, and so does not have it.
	BeforeRebuild bool `json:"before_rebuild,omitempty"`
	// AlsoBy contains the other sites at which the same own function has written the same note. The timeline of an
	// alert omits their entries.
	AlsoBy []federation.SiteID `json:"also_by_site_ids,omitempty"`
	// FileMissing is set for evidence whose file is not stored at this site yet.
	FileMissing bool `json:"file_missing,omitempty"`
	// PendingAt contains the sites that have not read an entry of this site yet. It is only set in a timeline.
	PendingAt []federation.SiteID `json:"pending_site_ids,omitempty"`
	// PendingUnknown is set instead of PendingAt if the function sitelog did not answer.
	PendingUnknown bool `json:"pending_unknown,omitempty"`
	// Warnings say why a new owner cannot act. They are set only in the response of the API to an assignment.
	Warnings []string `json:"warnings,omitempty"`
}

// NewTimelineEntry is a request to add an entry to the timeline of an alert.
type NewTimelineEntry struct {
	AlertID string        `json:"alert_id"`
	Input   TimelineInput `json:"input"`
	// IfOwners makes the choice of an owner fail with Conflict unless exactly these people own the alert. Nil: no
	// condition.
	IfOwners *[]string `json:"if_owners,omitempty"`
	// KeepOwners adds the new owner to the present ones. An undo needs it to restore several owners.
	KeepOwners bool `json:"keep_owners,omitempty"`
}

// TimelineInput is the content of a new entry.
type TimelineInput struct {
	Kind federation.EntryKind `json:"kind"`
	// ID is a new UUID that the client chose, or empty. A second request with the same ID adds no second entry.
	ID   string `json:"id,omitempty"`
	Text string `json:"text,omitempty"` // of a note
	// File is the evidence, which must be stored at this site already.
	File *federation.EvidenceBody `json:"file,omitempty"`
	// Owner is the person who works on the alert from now on. Nil: the person who sends the request; empty: nobody.
	Owner *string `json:"owner,omitempty"`
	// TakeOver permits replacing another owner.
	TakeOver bool `json:"take_over,omitempty"`
	// ThisSiteOnly keeps the entry at this site.
	ThisSiteOnly bool `json:"this_site_only,omitempty"`
}

// MaxOwner is the maximum length of the name of an owner, in characters.
const MaxOwner = 100

// Validate returns an error for an unknown kind and for missing or too long texts.
func (n NewTimelineEntry) Validate() error {
	if err := (AlertID{n.AlertID}).Validate(); err != nil {
		return err
	}
	return n.Input.Validate()
}

// Validate returns an error for an unknown kind and for missing or too long texts.
func (n TimelineInput) Validate() error {
	var wrong fault.Fields
	if n.ID != "" && !uuids.IsValid(n.ID) {
		wrong.Add("id", n.ID, "a UUID")
	}
	switch n.Kind {
	case federation.EntryNote:
		if strings.TrimSpace(n.Text) == "" || !validText(n.Text, federation.MaxNote) {
			wrong.Add("text", n.Text, "1 to "+itoa(federation.MaxNote)+" characters"+lengthOf(n.Text))
		}
		if n.Owner != nil || n.TakeOver {
			wrong.Add("owner", "", "only together with the kind owner")
		}
	case federation.EntryOwner:
		if n.Owner != nil && !validText(*n.Owner, MaxOwner) {
			wrong.Add("owner", *n.Owner, "at most "+itoa(MaxOwner)+" characters"+lengthOf(*n.Owner))
		}
		if n.Text != "" {
			wrong.Add("text", n.Text, "only together with the kind note")
		}
	case federation.EntryEvidence:
		n.checkFile(&wrong)
	default:
		wrong.Add("kind", string(n.Kind), "note, owner or evidence")
	}
	if n.File != nil && n.Kind != federation.EntryEvidence {
		wrong.Add("file", n.File.Name, "only together with the kind evidence")
	}
	return wrong.Err("the entry is not valid")
}

func (n TimelineInput) checkFile(wrong *fault.Fields) {
	switch {
	case n.File == nil:
		wrong.Add("file", "", "is required for the kind evidence")
	case n.Text != "" || n.Owner != nil || n.TakeOver:
		wrong.Add("text, owner", "", "only together with the kinds note and owner; the field file has its own text")
	default:
		if err := n.File.Validate(); err != nil {
			*wrong = append(*wrong, fault.Of(err).Fields...)
		}
	}
}
