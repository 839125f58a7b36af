package entrytext

import (
	"github.com/auroramesh/auroramesh/shared/federation"
)

// erased describes an entry whose content was erased.
func erased(kind federation.EntryKind) Description {
	text := kindName(kind) + " (erased)"
	return Description{Summary: text, Line: text}
}

func kindName(kind federation.EntryKind) string {
	switch kind {
	case federation.EntryEvidence:
		return "file"
	case federation.EntryCaseAlert:
		return "copy of an alert"
	default:
		return spaced(string(kind))
	}
}

func erasure(b federation.ErasureBody) Description {
	text := "erased " + Erased(b.Target)
	if e := b.Entry; e != nil {
		text = "erased the " + kindName(e.Kind) + " of " + e.At.UTC().Format("2006-01-02 15:04Z") + " by " + string(e.Site)
	}
	return withReason(text, text, b.Reason)
}

// Erased names the target of an erasure.
func Erased(target federation.ErasureTarget) string { return "the " + spaced(string(target)) }

// ErasureState describes the state of an erasure at a site.
func ErasureState(s federation.ErasureState) string {
	switch s {
	case federation.ErasureUnreachable:
		return "unreachable: erases it when its link works again"
	case federation.ErasureTooOld:
		return "too old: erases it after its upgrade"
	case federation.ErasureRejected:
		return "rejected: it does not know this site as author, origin or owner"
	default:
		return string(s)
	}
}
