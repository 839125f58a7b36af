package problems

import (
	"cmp"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// The kinds of problems.
const (
	Database     federation.ProblemKind = "database"
	Hold         federation.ProblemKind = "hold"
	Stalled      federation.ProblemKind = "stalled"
	Rejected     federation.ProblemKind = "rejected"
	Rebuilt      federation.ProblemKind = "rebuilt_peer"
	OlderPeer    federation.ProblemKind = "older_peer"
	Source       federation.ProblemKind = "source"
	SourcesFile  federation.ProblemKind = "sources_file"
	TargetsFile  federation.ProblemKind = "targets_file"
	Target       federation.ProblemKind = "target"
	TargetBehind federation.ProblemKind = "target_behind"
	Storm        federation.ProblemKind = "storm"
	Disk         federation.ProblemKind = "disk"
	OwnFunction  federation.ProblemKind = "own_function"
	DeadLetters  federation.ProblemKind = "dead_letters"
	Suspended    federation.ProblemKind = "access_suspended"
	SecondHub    federation.ProblemKind = "second_hub"
	Publisher    federation.ProblemKind = "publisher"
	Certificate  federation.ProblemKind = "certificate"
	Unchecked    federation.ProblemKind = "unchecked"
	JetStream    federation.ProblemKind = "jetstream"
	Function     federation.ProblemKind = "function"
	Failing      federation.ProblemKind = "failing"
	CannotNotify federation.ProblemKind = "cannot_notify"
	Mappings     federation.ProblemKind = "mappings"
	KeyNeeded    federation.ProblemKind = "key_needed"
	Audit        federation.ProblemKind = "audit"
	Setup        federation.ProblemKind = "setup"
	Machine      federation.ProblemKind = "machine"
	Settings     federation.ProblemKind = "settings"
	Lost         federation.ProblemKind = "lost_site"
	Delivery     federation.ProblemKind = "delivery"
	Link         federation.ProblemKind = "link"
)

// Kinds lists all kinds, worst first.
var Kinds = []federation.ProblemKind{
	Database, JetStream, Lost, Function, Hold, Stalled, Rejected, Rebuilt, OlderPeer, Failing, Delivery, Source,
	SourcesFile, TargetsFile, Settings, Target, CannotNotify, TargetBehind,
	Machine, Link, Storm, Disk, Audit, OwnFunction, DeadLetters, Mappings, KeyNeeded, Suspended, SecondHub, Publisher,
	Certificate, Setup, Unchecked,
}

var phrases = map[federation.ProblemKind]string{
	Database: "cannot store alerts", Hold: "sends no alerts", Stalled: "has stopped publishing",
	Rejected: "is rejected by peers", Source: "gets nothing from a source", SourcesFile: "has invalid sources",
	TargetsFile: "has invalid targets", Target: "fails to notify", TargetBehind: "notifies late",
	Storm: "has a storm of alerts", Disk: "is low on disk space", OwnFunction: "has a function that needs attention",
	DeadLetters: "has dead letters", Suspended: "has suspended access", SecondHub: "reaches only one hub",
	Certificate: "needs a new certificate", Unchecked: "cannot check itself",
	Rebuilt: "must confirm a new key", Publisher: "has no policy publisher",
	JetStream: "cannot use JetStream", Function: "has a stopped function", Failing: "has work that keeps failing",
	CannotNotify: "cannot report its problems", Mappings: "has an invalid mapping", Audit: "has a broken audit log",
	Setup: "is not set up correctly", Machine: "has a failed machine", OlderPeer: "waits for the upgrade of a peer",
	KeyNeeded: "rejects a program without a key", Settings: "has machines with different settings",
}

// Phrase returns the words that follow the name of a site with a problem of this kind.
func Phrase(kind federation.ProblemKind) string {
	return cmp.Or(phrases[kind], "has the problem "+strings.ReplaceAll(string(kind), "_", " "))
}

// rank returns the place of a kind in [Kinds]. Those of later versions come last.
func rank(kind federation.ProblemKind) int {
	if i := slices.Index(Kinds, kind); i >= 0 {
		return i
	}
	return len(Kinds)
}

// IsUrgent reports whether people may already miss alerts because of a problem of this kind.
func IsUrgent(kind federation.ProblemKind) bool { return rank(kind) <= rank(TargetBehind) }

// IsOfLink reports whether a problem stands for a finding.
func IsOfLink(p Problem) bool { return p.Kind == Lost || p.Kind == Delivery || p.Kind == Link }

// Sort sorts problems: those of the site own first, each part worst first, and the known ones last.
func Sort(own federation.SiteID, all []Problem) {
	part := func(p Problem) int {
		return slices.Index([]bool{p.Known == nil && p.Site == own, p.Known == nil, true}, true)
	}
	slices.SortStableFunc(all, func(a, b Problem) int { return cmp.Or(part(a)-part(b), rank(a.Kind)-rank(b.Kind)) })
}

// KindsOf returns the kinds of sorted problems for a heartbeat, without pending ones. The name of a built-in function
// follows its kind. All other names and texts stay at their site.
func KindsOf(all []Problem) (kinds []federation.ProblemKind) {
	for _, p := range all {
		if p.Kind == Function || p.Kind == Failing {
			p.Kind += federation.ProblemKind("_" + p.Subject)
		}
		if !p.Pending && !slices.Contains(kinds, p.Kind) {
			kinds = append(kinds, p.Kind)
		}
	}
	return kinds
}
