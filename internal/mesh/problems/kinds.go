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
)

// Kinds lists all kinds, worst first.
var Kinds = []federation.ProblemKind{
	Database, Hold, Stalled, Rejected, Rebuilt, Source, SourcesFile, TargetsFile, Target, TargetBehind,
	Storm, Disk, OwnFunction, DeadLetters, Suspended, SecondHub, Publisher, Certificate, Unchecked,
}

var phrases = map[federation.ProblemKind]string{
	Database: "cannot store alerts", Hold: "sends no alerts", Stalled: "has stopped publishing",
	Rejected: "is rejected by peers", Source: "gets nothing from a source", SourcesFile: "has invalid sources",
	TargetsFile: "has invalid targets", Target: "fails to notify", TargetBehind: "notifies late",
	Storm: "has a storm of alerts", Disk: "is low on disk space", OwnFunction: "has a failing function",
	DeadLetters: "has dead letters", Suspended: "has suspended access", SecondHub: "reaches only one hub",
	Certificate: "needs a new certificate", Unchecked: "cannot check itself",
	Rebuilt: "must confirm a new key", Publisher: "has no policy publisher",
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

// Sort sorts problems, worst first.
func Sort(all []Problem) {
	slices.SortStableFunc(all, func(a, b Problem) int {
		return cmp.Or(rank(a.Kind)-rank(b.Kind), cmp.Compare(a.Site, b.Site), cmp.Compare(a.Subject, b.Subject))
	})
}

// KindsOf returns the kinds of sorted problems.
func KindsOf(all []Problem) (kinds []federation.ProblemKind) {
	for _, p := range all {
		kinds = append(kinds, p.Kind)
	}
	return slices.Compact(kinds)
}
