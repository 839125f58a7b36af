package ask

import (
	"cmp"
	"regexp"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// Endpoints for the releases of own functions. docs/connect/functions.md describes them.
var (
	ReleaseFunction = Endpoint[NewRelease, ReleaseOverview]{
		Function: Policy, Name: "release", Doc: "release an own function to sites",
	}
	RollBackFunction = Endpoint[ReleaseTarget, ReleaseOverview]{
		Function: Policy, Name: "rollback", Doc: "return sites to the previous release of an own function",
	}
	WithdrawFunction = Endpoint[ReleaseTarget, ReleaseOverview]{
		Function: Policy, Name: "withdraw", Doc: "stop the release of an own function at sites",
	}
	ReleaseStatus = Endpoint[FunctionName, ReleaseOverview]{
		Function: Policy, Name: "releasestatus", Doc: "return the version and the state of an own function per site",
	}
	ReviewRelease = Endpoint[FunctionName, ReleaseReview]{
		Function: Policy, Name: "review", Doc: "compare the newest release of an own function with the accepted one",
	}
	ApproveRelease = Endpoint[ReleaseApproval, federation.FollowedRelease]{
		Function: Policy, Name: "approve", Doc: "approve the newest release of an own function for this site",
	}
	// RunnerRequest is the only request that the credentials of an own function permit. Its subject ends with the name.
	RunnerRequest = Endpoint[RunnerQuery, RunnerAnswer]{
		Function: Policy, Name: "runner", Doc: "return the accepted release of an own function to its runner",
		Subject: func(site federation.SiteID) string { return subject.Release(site, "*") },
		Inbox:   func(subj string) string { return subj + subject.InboxSuffix },
	}
)

// PeerRelease returns the endpoint with which the site asker, as a publisher, learns what a peer runs.
func PeerRelease(asker federation.SiteID) Endpoint[FunctionName, SiteRelease] {
	return Endpoint[FunctionName, SiteRelease]{
		Function: Policy, Name: "peerrelease", Doc: "return the version and the state of an own function to its publisher",
		Subject: func(asked federation.SiteID) string { return subject.Reconcile(asked, asker, "release") },
		Asker:   subject.ReconcilePeer,
	}
}

// EverySite in [ReleaseTarget.To] stands for this site and all peers that it knows.
const EverySite federation.SiteID = "all"

// ReleaseTarget selects an own function and sites.
type ReleaseTarget struct {
	Name string `json:"name"`
	// To defaults to the sites that have a release of the function. For a rollback, these are the sites that have the
	// version which was published last.
	To []federation.SiteID `json:"to,omitempty"`
}

// Validate returns an error for an invalid name or site.
func (t ReleaseTarget) Validate() error {
	var wrong fault.Fields
	if i := slices.IndexFunc(t.To, func(s federation.SiteID) bool { return !s.Valid() }); i >= 0 {
		wrong.Add("to", string(t.To[i]), "all, or "+federation.SiteIDForm)
	}
	return cmp.Or(federation.CheckFunctionName(t.Name), wrong.Err("the sites are not valid"))
}

// NewRelease is a request to release files that were uploaded.
type NewRelease struct {
	ReleaseTarget
	Files []federation.PolicyFile `json:"files"`
	// Keep defaults to the mode of the last release at these sites.
	Keep *bool `json:"keep,omitempty"`
}

// Validate returns an error for an invalid name, site or file.
func (r NewRelease) Validate() error {
	return cmp.Or(r.ReleaseTarget.Validate(), federation.ValidateReleaseFiles(r.Files))
}

// ReleaseOverview lists the sites to which this site has released a function, and this site if it takes releases of it.
// After a decision, it lists the sites that this is for.
type ReleaseOverview struct {
	Site  federation.SiteID `json:"site_id"` // that has answered
	Sites []SiteRelease     `json:"sites"`
}

// SiteRelease says which version of a function a site should run, and which it runs.
type SiteRelease struct {
	Site      federation.SiteID       `json:"site_id"`
	Publisher federation.SiteID       `json:"publisher"`
	State     federation.ReleaseState `json:"state"`
	// Released is the version in the newest decision. It is empty after a withdrawal.
	Released string `json:"released,omitempty"`
	// Replaced is the version before it. Only the answer to a decision has it.
	Replaced string `json:"replaced,omitempty"`
	// Accepted is the version that the site gives to its runners.
	Accepted string `json:"accepted,omitempty"`
	// Running has the versions of the replicas.
	Running []string `json:"running,omitempty"`
	// Number is that of the newest decision that the site has got.
	Number int64 `json:"number,omitempty"`
	// IsFailing is set if the last call of the function has failed.
	IsFailing bool `json:"failing,omitempty"`
	// Problem is set only for this site.
	Problem string `json:"problem,omitempty"`
}

// ReleaseApproval approves the release with a digest, of which the version is enough.
type ReleaseApproval struct {
	Name   string `json:"name"`
	Digest string `json:"digest"`
}

var digestForm = regexp.MustCompile(`^[0-9a-f]{12,64}$`)

// Validate returns an error for an invalid name or digest.
func (a ReleaseApproval) Validate() error {
	var wrong fault.Fields
	if !digestForm.MatchString(a.Digest) {
		wrong.Add("digest", a.Digest, "12 to 64 lower-case hexadecimal digits, as `auroramesh functions status` prints them")
	}
	return cmp.Or(federation.CheckFunctionName(a.Name), wrong.Err("the approval is not valid"))
}

// ReleaseReview compares the newest release of a function with the one that this site has accepted.
type ReleaseReview struct {
	Function federation.OwnFunction     `json:"function"`
	Release  federation.FollowedRelease `json:"release"`
	// Person has published the newest release at the time PublishedAt.
	Person      string        `json:"person,omitempty"`
	PublishedAt time.Time     `json:"published_at,omitzero"`
	Files       []ReleaseFile `json:"files"`
}

// FileChange says how a file differs between two releases.
type FileChange string

// The changes of a file.
const (
	FileAdded     FileChange = "added"
	FileChanged   FileChange = "changed"
	FileRemoved   FileChange = "removed"
	FileUnchanged FileChange = "unchanged"
)

// ReleaseFile is a file of one of two releases.
type ReleaseFile struct {
	federation.PolicyFile
	Change FileChange `json:"change"`
	// Diff is in the unified format. It is empty if the file is binary, too large or not stored at this site.
	Diff string `json:"diff,omitempty"`
}

// LacksDiff reports whether the file has a new content that Diff does not show.
func (f ReleaseFile) LacksDiff() bool {
	return f.Diff == "" && (f.Change == FileChanged || (f.Change == FileAdded && f.Size > 0))
}

// RunnerQuery asks for the accepted release. With SHA256, it asks for a chunk of one of its files.
type RunnerQuery struct {
	SHA256 string `json:"sha256,omitempty"`
	Chunk  int    `json:"chunk,omitempty"`
}

// RunnerAnswer is the answer to a [RunnerQuery].
type RunnerAnswer struct {
	// Release has no files if the runner must run nothing, and Reason then says why.
	Release federation.Release `json:"release,omitzero"`
	Reason  string             `json:"reason,omitempty"`
	Data    []byte             `json:"data,omitempty"`
}
