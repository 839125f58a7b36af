package federation

import (
	"cmp"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/auroramesh/auroramesh/shared/fault"
)

// EntryRelease is the kind of an entry that says which release of an own function one site is to run. Its body is a
// [Release]. Only this site gets the entry and its files.
const EntryRelease EntryKind = "release"

// The content of a release.
const (
	ReleaseProgram  = "run" // the path of its program
	MaxReleaseFiles = MaxPolicyFiles
	MaxReleaseBytes = MaxFile // of all files together
	// maxReleasedName keeps the user fn-NAME of a runner within the 31 characters that systemd allows.
	maxReleasedName = 28
	// releaseVersionLength is the number of digits of its digest that are the version of a release.
	releaseVersionLength = 12
)

// Release is one decision of a publisher about an own function at one site: a release, a rollback or a withdrawal.
type Release struct {
	// Number sorts the decisions. It is the time in milliseconds since 1970, or the previous number plus 1. So a
	// publisher that has lost decisions does not use their numbers again.
	Number int64 `json:"number"`
	// Files is empty if the function is withdrawn.
	Files []PolicyFile `json:"files,omitempty"`
	// Keep says that the program keeps running, and reads one line per event.
	Keep bool `json:"keep,omitempty"`
	// Previous is the number of the release to which a rollback returns, or 0.
	Previous int64 `json:"previous,omitempty"`
	// Floor is the number of the last rollback or withdrawal. No earlier release may run, even at a site that has missed
	// this decision.
	Floor int64 `json:"floor,omitempty"`
}

// HasFiles reports whether r is neither a withdrawal nor the zero value.
func (r Release) HasFiles() bool { return len(r.Files) > 0 }

// Digest returns the SHA-256 of the paths and the content of all files. It is empty without files.
func (r Release) Digest() string {
	if !r.HasFiles() {
		return ""
	}
	return PolicyDigest(r.Files)
}

// Version returns the start of the digest.
func (r Release) Version() string { return versionOf(r.Digest()) }

func versionOf(digest string) string { return digest[:min(len(digest), releaseVersionLength)] }

// ValidateReleaseFiles returns an error unless the files can be a release.
func ValidateReleaseFiles(files []PolicyFile) error {
	var wrong fault.Fields
	checkReleaseFiles(&wrong, files)
	return wrong.Err("the release is not valid")
}

func checkReleaseFiles(wrong *fault.Fields, files []PolicyFile) {
	paths := checkFiles(wrong, files, ReleaseProgram, "the path of a file within the directory, such as tables/hosts.csv")
	var size int64
	for _, f := range first(files, MaxReleaseFiles) {
		size += min(f.Size, MaxFile)
		for dir := path.Dir(f.Path); paths[f.Path] && dir != "."; dir = path.Dir(dir) {
			if paths[dir] {
				wrong.Add("files.path", f.Path, "a path that is not below the file "+dir)
			}
		}
	}
	if size > MaxReleaseBytes {
		wrong.Add("files", strconv.FormatInt(size, 10)+" bytes", "at most "+itoa(MaxReleaseBytes>>20)+" MiB together")
	}
}

// ReleaseLine identifies the decisions of a publisher about one function at one site.
type ReleaseLine struct {
	Publisher SiteID
	Function  string
	Site      SiteID
}

// About returns the value of [Entry.About] for the decisions.
func (l ReleaseLine) About() string {
	return "releases/" + string(l.Publisher) + "/" + l.Function + "/" + string(l.Site)
}

// ReleaseLine returns the line of an [EntryRelease]. ok is false for other entries. It does not read the body.
func (e Entry) ReleaseLine() (l ReleaseLine, ok bool) {
	parts := strings.Split(e.About, "/")
	if e.Kind != EntryRelease || len(parts) != 4 {
		return l, false
	}
	l = ReleaseLine{Publisher: e.Site, Function: parts[2], Site: SiteID(parts[3])}
	return l, l.About() == e.About && l.Site.Valid() && functionName.MatchString(l.Function)
}

// Release returns the body of an [EntryRelease]. ok is false for other entries.
func (e Entry) Release() (r Release, ok bool) {
	return r, e.Kind == EntryRelease && e.read(&r)
}

// Releases returns the bodies of the valid entries of the kind [EntryRelease], the newest first.
func Releases(entries []Entry) (all []Release) {
	for _, e := range slices.Backward(entries) {
		if r, ok := e.Release(); ok && e.Validate() == nil {
			all = append(all, r)
		}
	}
	slices.SortStableFunc(all, func(a, b Release) int { return cmp.Compare(b.Number, a.Number) })
	return all
}

// checkRelease adds an invalid field for each part of an [EntryRelease] that no site would write.
func (e Entry) checkRelease(wrong *fault.Fields) {
	if e.Kind != EntryRelease {
		return
	}
	if _, ok := e.ReleaseLine(); !ok {
		wrong.Add("about", e.About, "releases/PUBLISHER/FUNCTION/SITE")
	}
	r, ok := e.Release()
	if !ok || r.Number < 1 || r.Number > 1<<53 || r.Floor > r.Number || r.Previous >= r.Number {
		wrong.Add("body", "", "the number and the files of a release")
	}
	if r.HasFiles() {
		checkReleaseFiles(wrong, r.Files)
	}
}

// ReleaseUnit returns the name of the systemd unit that runs the releases of a function.
func ReleaseUnit(function string) string { return "auroramesh-release@" + function }

// ReleaseState says how far a site has followed the publisher of an own function.
type ReleaseState string

// The states of a release at a site.
const (
	ReleaseRunning    ReleaseState = "running"    // a replica runs the newest release
	ReleaseNoRunner   ReleaseState = "no_runner"  // the site has accepted it, but no replica runs it
	ReleaseWaiting    ReleaseState = "waiting"    // for an approval
	ReleaseIncomplete ReleaseState = "incomplete" // files are missing
	ReleaseBlocked    ReleaseState = "blocked"    // the site starts no release: see [FollowedRelease.Problem]
	ReleaseWithdrawn  ReleaseState = "withdrawn"
	ReleaseNone       ReleaseState = "none" // no release has arrived

	// Only the publisher uses these.
	ReleaseSending     ReleaseState = "sending"    // the newest decision has not arrived
	ReleaseNoConsent   ReleaseState = "no_consent" // the site takes no releases of this function from this publisher
	ReleaseUnreachable ReleaseState = "unreachable"
)

// ReleaseStates returns all states.
func ReleaseStates() []ReleaseState {
	return []ReleaseState{
		ReleaseRunning, ReleaseNoRunner, ReleaseWaiting, ReleaseIncomplete, ReleaseBlocked, ReleaseWithdrawn, ReleaseNone,
		ReleaseSending, ReleaseNoConsent, ReleaseUnreachable,
	}
}

// FollowedRelease describes the releases of an own function at a site that has consented to them.
type FollowedRelease struct {
	State ReleaseState `json:"state"`
	// Number and Digest are those of the newest decision that has arrived.
	Number int64  `json:"number,omitempty"`
	Digest string `json:"digest,omitempty"`
	// Accepted is the version that the site gives to its runners, or empty.
	Accepted string `json:"accepted,omitempty"`
	// Problem says why the newest decision is not in effect. It stays at the site.
	Problem string `json:"problem,omitempty"`
}

// Version returns the version of the newest release.
func (r FollowedRelease) Version() string { return versionOf(r.Digest) }

// Advice returns the reason for a state other than [ReleaseRunning], and the next step for the site of f.
func (r FollowedRelease) Advice(f OwnFunction) (reason, nextStep string) {
	from, version := string(f.From), r.Version()
	switch r.State { //nolint:exhaustive // the other states are those of the publisher, or need no step
	case ReleaseNoRunner:
		return "no replica runs version " + version, "Start the runner: systemctl enable --now " + ReleaseUnit(f.Name) +
			". If it runs, read its log: auroramesh functions logs " + f.Name + "."
	case ReleaseWaiting:
		return "version " + version + " of " + from + " waits for an approval",
			"Review it in the console, or with auroramesh functions status " + f.Name + "."
	case ReleaseIncomplete:
		return "version " + version + " of " + from + " is incomplete",
			"Check the link to " + from + ". If its files are lost, release it again there."
	case ReleaseBlocked:
		return "it starts no release of " + from,
			"If the site has no sign-in, set HTTP_AUTH=local. If it holds its alerts, check its rules, and run auroramesh " +
				"sharing resume."
	case ReleaseWithdrawn:
		return from + " has withdrawn it",
			"Its events wait for the next release. If there will be none: auroramesh functions remove " + f.Name + "."
	case ReleaseNone:
		return "no release of " + from + " has arrived",
			"Run this at " + from + ": auroramesh functions release " + f.Name + " DIR --to SITE."
	}
	return "", ""
}
