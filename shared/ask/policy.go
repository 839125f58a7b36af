package ask

import (
	"time"

	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// Endpoints of the function "policy" for the policy of all sites. The endpoints for mute rules are in mute.go.
var (
	PolicyStatus = Endpoint[None, PolicyOverview]{
		Function: Policy, Name: "status", Doc: "return the policy in force and which policy each site applies",
	}
	PolicyFile = Endpoint[PolicyPath, federation.PolicyFile]{
		Function: Policy, Name: "file", Doc: "return the SHA-256 of a file of the policy in force",
	}
	TryPolicy = Endpoint[PolicyFiles, TriedPolicy]{
		Function: Policy, Name: "try", Doc: "return what a policy would do at each site, without publishing it",
	}
	PublishPolicy = Endpoint[PolicyFiles, PolicyOverview]{
		Function: Policy, Name: "publish", Doc: "publish a policy for all sites",
	}
)

// PeerTryPolicy returns the endpoint with which the publisher tries a policy at a peer. The parameter asker is the
// publisher.
func PeerTryPolicy(asker federation.SiteID) Endpoint[PolicyRules, federation.PolicyEffect] {
	return Endpoint[PolicyRules, federation.PolicyEffect]{
		Function: Policy, Name: "peertry",
		Doc: "return what a policy would do with the last alerts of this site, for its publisher",
		Subject: func(asked federation.SiteID) string {
			return subject.Reconcile(asked, asker, "try")
		},
		Asker: subject.ReconcilePeer,
	}
}

// PolicyFiles lists the files of a policy. They must be stored at the site.
type PolicyFiles struct {
	Files []federation.PolicyFile `json:"files"`
}

// Validate returns the errors of [federation.ValidatePolicyFiles].
func (p PolicyFiles) Validate() error { return federation.ValidatePolicyFiles(p.Files) }

// PolicyRules are the rules of a policy that a site tries.
type PolicyRules struct {
	Rules federation.Policy `json:"rules"`
}

// Validate returns the errors of [federation.Policy.Validate].
func (p PolicyRules) Validate() error { return p.Rules.Validate() }

// PolicyPath is the path of a file in the directory of a policy.
type PolicyPath struct {
	Path string `json:"path"`
}

// Validate returns a NotFound error for a path that no policy contains.
func (p PolicyPath) Validate() error {
	if !federation.ValidPolicyPath(p.Path) {
		return fault.New(fault.NotFound, "the policy has no file %q", p.Path)
	}
	return nil
}

// PolicyOverview says which policy each site applies.
type PolicyOverview struct {
	SiteID federation.SiteID `json:"site_id"`
	// Publisher is the site whose policies this site applies, or empty.
	Publisher federation.SiteID `json:"publisher"`
	// Policy is the policy in force at this site, or nil.
	Policy *PolicyInForce `json:"policy"`
	// Problem says why the newest policy is not in force, or is empty.
	Problem string `json:"problem,omitempty"`
	// Sites has an item for each known site, this one first.
	Sites []federation.SitePolicy `json:"sites"`
	// Warnings are those of [TriedPolicy]. They are set only at the publisher.
	Warnings []string `json:"warnings,omitempty"`
}

// PolicyInForce is the policy that a site applies.
type PolicyInForce struct {
	Number int64  `json:"number"`
	SHA256 string `json:"sha256"` // of the paths and the SHA-256 of all files
	// Person is who published it, or empty if unknown. Verified reports whether this person had signed in.
	Person      string                  `json:"person"`
	Verified    bool                    `json:"verified"`
	PublishedAt time.Time               `json:"published_at"` // by the clock of the publisher
	AppliedAt   time.Time               `json:"applied_at"`
	Rules       federation.Policy       `json:"rules"`
	Files       []federation.PolicyFile `json:"files"`
	// Replaces is the number of the policy before. It is 0 if the site has none, and Changes then contains all rules.
	Replaces int64                     `json:"replaces,omitempty"`
	Changes  []federation.PolicyChange `json:"changes"`
}

// TriedPolicy says what a policy would do at each site.
type TriedPolicy struct {
	// Number is the number that the policy gets if it is published now.
	Number int64             `json:"number"`
	Rules  federation.Policy `json:"rules"`
	// Replaces is the number of the policy in force at this site, or 0. Changes compares both.
	Replaces int64                     `json:"replaces,omitempty"`
	Changes  []federation.PolicyChange `json:"changes"`
	// Sites has an item for each known site, this one first.
	Sites []TriedSite `json:"sites"`
	// Files are those files of the request that belong to the policy. [PublishPolicy] accepts them.
	Files []federation.PolicyFile `json:"files"`
	// Warnings name the sources in the rules that match no sensor that this site knows.
	Warnings []string `json:"warnings,omitempty"`
}

// TriedSite says what a policy would do at one site.
type TriedSite struct {
	Site federation.SiteID `json:"site_id"`
	Name string            `json:"site_name"`
	// State is complete, timeout, unreachable, unsupported (the version of the site is too old) or [OtherPublisher]. All
	// numbers are 0 unless it is complete.
	State federation.SearchState `json:"state"`
	// UnreachableSince is when the last heartbeat of an unreachable site arrived.
	UnreachableSince *time.Time `json:"unreachable_since,omitempty"`
	// Publisher is the site whose policies the site applies, or empty. It is set only with [OtherPublisher].
	Publisher federation.SiteID `json:"publisher,omitempty"`
	federation.PolicyEffect
}

// Reason says why the site has not tried the policy, or is empty if it has. The parameters return the name of a site
// and the text for a time.
func (s TriedSite) Reason(name func(federation.SiteID) string, format func(time.Time) string) string {
	switch {
	case s.State == federation.SearchComplete:
		return ""
	case s.State == OtherPublisher && s.Publisher == "":
		return "no answer: it applies no policy"
	case s.State == OtherPublisher:
		return "no answer: its publisher is " + name(s.Publisher)
	case s.State == federation.SearchUnsupported:
		return "no answer: its version is too old"
	case s.State == federation.SearchUnreachable && s.UnreachableSince != nil:
		return "unreachable since " + format(*s.UnreachableSince)
	}
	return string(s.State)
}

// OtherPublisher is the state of a site that applies the policies of another publisher, or none.
const OtherPublisher federation.SearchState = "other_publisher"
