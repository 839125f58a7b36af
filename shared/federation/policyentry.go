package federation

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/shared/fault"
)

// EntryPolicy is the kind of an entry that publishes a policy. Its body is a [PolicyBody].
const EntryPolicy EntryKind = "policy"

// MaxPolicyNumber is the highest number of a policy.
const MaxPolicyNumber = 1_000_000_000

// PolicyBody is the body of an [EntryPolicy].
type PolicyBody struct {
	// Number is 1 + the highest number that any site had reported. The policy with the highest number applies.
	Number int64        `json:"number"`
	Name   string       `json:"name"`
	Files  []PolicyFile `json:"files"`
	// NetworkRules contains the indexes of the mute rules with [NewMuteRule.Networks]. It is no part of policy.yaml,
	// because older versions reject a file with an unknown key.
	NetworkRules []int `json:"network_rules,omitempty"`
}

// PolicyFile names a file of a policy or a [Release].
type PolicyFile struct {
	Path   string `json:"path"` // within the directory of the policy, with slashes
	SHA256 string `json:"sha256"`
	Size   int64  `json:"size"` // in bytes
}

// PolicyDigest returns the SHA-256 of the paths and the SHA-256 of all files. Two policies with the same digest have
// the same content.
func PolicyDigest(files []PolicyFile) string {
	lines := make([]string, len(files))
	for i, f := range files {
		lines[i] = f.SHA256 + "  " + f.Path + "\n"
	}
	slices.Sort(lines)
	sum := sha256.Sum256([]byte(strings.Join(lines, "")))
	return hex.EncodeToString(sum[:])
}

// ValidatePolicyFiles returns an error unless the files can belong to a policy.
func ValidatePolicyFiles(files []PolicyFile) error {
	var wrong fault.Fields
	checkPolicyFiles(&wrong, files)
	return wrong.Err("the files of the policy are not valid")
}

func checkPolicyFiles(wrong *fault.Fields, files []PolicyFile) {
	checkFiles(wrong, files, PolicyRulesFile, policyPathForm)
}

// checkFiles checks the files of a policy or a release, and returns their valid paths.
func checkFiles(wrong *fault.Fields, files []PolicyFile, required, pathForm string) map[string]bool {
	if len(files) == 0 || len(files) > MaxPolicyFiles {
		wrong.Add("files", itoa(len(files))+" files", "1 to "+itoa(MaxPolicyFiles)+" files")
		return nil
	}
	seen := map[string]bool{}
	for _, f := range files {
		switch {
		case !ValidPolicyPath(f.Path):
			wrong.Add("files.path", f.Path, pathForm)
		case seen[f.Path]:
			wrong.Add("files.path", f.Path, "each file once")
		case !ValidSHA256(f.SHA256):
			wrong.Add("files.sha256", f.SHA256, "64 lower-case hexadecimal digits")
		case f.Size < 0 || f.Size > MaxFile:
			wrong.Add("files.size", strconv.FormatInt(f.Size, 10), "0 to "+itoa(MaxFile)+" bytes")
		}
		seen[f.Path] = ValidPolicyPath(f.Path)
	}
	if !seen[required] {
		wrong.Add("files", "", "the file "+required+" is required")
	}
	return seen
}

// AboutPolicies returns the value of [Entry.About] for the policies of a site.
func AboutPolicies(publisher SiteID) string { return "policies/" + string(publisher) }

// Policy returns the content of an entry that publishes a policy. ok is false for other entries.
func (e Entry) Policy() (p PolicyBody, ok bool) {
	return p, e.Kind == EntryPolicy && e.read(&p)
}

// NewestPolicy returns the entry whose policy applies, or nil if none publishes a policy.
func NewestPolicy(entries []Entry) *Entry {
	var newest *Entry
	var highest PolicyBody
	for i, e := range entries {
		p, ok := e.Policy()
		if ok && (newest == nil || cmp.Or(cmp.Compare(p.Number, highest.Number), strings.Compare(e.ID, newest.ID)) > 0) {
			newest, highest = &entries[i], p
		}
	}
	return newest
}

// checkPolicy adds an invalid field for each part of an [EntryPolicy] that no site would write.
func (e Entry) checkPolicy(wrong *fault.Fields) {
	if e.Kind != EntryPolicy {
		return
	}
	if e.About != AboutPolicies(e.Site) {
		wrong.Add("about", e.About, "policies/SITE")
	}
	p, ok := e.Policy()
	if !ok {
		wrong.Add("body", "", "number, name and files of a policy")
		return
	}
	if p.Number < 1 || p.Number > MaxPolicyNumber {
		wrong.Add("number", strconv.FormatInt(p.Number, 10), "1 to "+itoa(MaxPolicyNumber))
	}
	checkText(wrong, "name", p.Name, 1, MaxPolicyName)
	checkPolicyFiles(wrong, p.Files)
}

// PolicyState is what a site reports about the policy that it applies.
type PolicyState struct {
	// Publisher is the site whose policy this site applies. If it is empty, the site applies none.
	Publisher SiteID `json:"publisher,omitempty"`
	// Number is 0 until the site has applied a policy of the publisher.
	Number int64 `json:"number,omitempty"`
	// SHA256 is the start of [PolicyDigest].
	SHA256 string `json:"sha256,omitempty"`
	// Stricter means that the site's own gates reject alerts or remove IOCs that the policy permits.
	Stricter bool `json:"stricter,omitempty"`
	// Pending means that the site cannot apply the newest policy of the publisher, for example because a file was changed
	// on its way. Sites that do not know the field ignore it.
	Pending bool `json:"pending,omitempty"`
	// KnowsLimits means that the site reads [NewMuteRule.MaxSeverity]. Version 0.6.0 rejects a policy with this field.
	KnowsLimits bool `json:"mute_limits,omitempty"`
}

// policyDigestStart is the length of [PolicyState.SHA256].
const policyDigestStart = 12

// NewPolicyState returns the state of a site that applies the given policy.
func NewPolicyState(publisher SiteID, number int64, digest string, gates Gates) PolicyState {
	return PolicyState{
		Publisher: publisher, Number: number, SHA256: digest[:min(len(digest), policyDigestStart)],
		Stricter: gates.AreStricter(),
	}
}

var digestStartPattern = regexp.MustCompile(`^[0-9a-f]{0,64}$`)

func (s PolicyState) check(wrong *fault.Fields) {
	if s.Publisher != "" && !s.Publisher.Valid() {
		wrong.Add("policy.publisher", string(s.Publisher), SiteIDForm)
	}
	if s.Number < 0 || s.Number > MaxPolicyNumber {
		wrong.Add("policy.number", strconv.FormatInt(s.Number, 10), "0 to "+itoa(MaxPolicyNumber))
	}
	if !digestStartPattern.MatchString(s.SHA256) {
		wrong.Add("policy.sha256", s.SHA256, "hexadecimal digits")
	}
}

// SitePolicy says which policy a site applies, as far as this site knows.
type SitePolicy struct {
	Site SiteID `json:"site_id"`
	Name string `json:"site_name"`
	PolicyState
	// Unsupported means that the version of the site is too old for policies.
	Unsupported bool `json:"unsupported,omitempty"`
	// UnreachableSince is when the last heartbeat of the site arrived if the site is offline.
	UnreachableSince *time.Time `json:"unreachable_since,omitempty"`
}
