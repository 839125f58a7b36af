package federation

import (
	"slices"
)

// EntryEvidence is the kind of an entry that attaches a file to an alert or a case. Its body is an [EvidenceBody].
const EntryEvidence EntryKind = "evidence"

const (
	// MaxFile is the maximum size of a file in bytes.
	MaxFile = 64 << 20
	// FileChunk is the size in bytes of the chunks in which sites store a file. The last one can be smaller.
	FileChunk = 64 << 10
)

// EvidenceBody names a file. The content is stored apart from the site log. A site fetches it when a person opens the
// file, or when the case is offered to this site.
type EvidenceBody struct {
	Name   string `json:"name"`
	SHA256 string `json:"sha256"` // in lower-case hexadecimal digits
	Size   int64  `json:"size"`   // in bytes
	Text   string `json:"text,omitempty"`
}

// Files returns the SHA-256 of each file that the entry names. Sites keep these files as long as the entry.
func (e Entry) Files() []string {
	var evidence EvidenceBody
	if e.Kind == EntryEvidence && e.read(&evidence) && ValidSHA256(evidence.SHA256) {
		return []string{evidence.SHA256}
	}
	var sums []string
	policy, _ := e.Policy()
	release, _ := e.Release()
	for _, f := range slices.Concat(policy.Files, release.Files) {
		sums = append(sums, f.SHA256)
	}
	return sums
}

// MayShareFiles reports whether the site holder may give the files that the entry names to the site asker. The
// parameter admits reports whether the gate of holder for asker admits the alert of the entry; it is called only for
// alerts of holder. The parameter participates reports whether both sites participate in a case.
//
// Other than in [Entry.MayReceive], holder need not be the author, because any site that has a file can give it to
// others. Sites also use this rule to choose whom they ask for a missing file.
func (e Entry) MayShareFiles(holder, asker SiteID, admits, participates func(id string) bool) bool {
	if e.Kind == EntryPolicy { // every site may have it
		return e.TLP.Shareable()
	}
	if line, ok := e.ReleaseLine(); ok { // a publisher that has lost a file gets it back
		return (holder == line.Publisher && asker == line.Site) || (holder == line.Site && asker == line.Publisher)
	}
	if id, isCase := e.Case(); isCase {
		return e.TLP.Shareable() && participates(id)
	}
	return e.MayReceive(holder, asker, admits, participates)
}
