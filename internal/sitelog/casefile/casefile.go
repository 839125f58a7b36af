// Package casefile checks the export of a case without a site. An export is a folder or a ZIP archive that contains the
// document of the case and its evidence files.
//
// Each entry in the document has the signature of its site. The signature proves that nobody has changed the entry
// since then, but not who signed it: anybody can create a key and write it into the document. Therefore, the receiver
// needs the keys of the sites from another source.
package casefile

import (
	"archive/zip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Document is the name of the document in an export.
const Document = "case.json"

// maxDocument is the maximum size of a document in bytes.
const maxDocument = 256 << 20

// FileName returns the path of an evidence file in an export. It begins with the SHA-256, so that two files with the
// same name have different paths, and contains only ASCII letters, digits, '.', '-' and '_': some programs change other
// letters when they unpack an archive, and then the check does not find the file.
func FileName(b federation.EvidenceBody) string {
	const longest = 100
	name := strings.Map(func(r rune) rune {
		switch {
		case 'a' <= r && r <= 'z', 'A' <= r && r <= 'Z', '0' <= r && r <= '9', r == '.', r == '-':
			return r
		}
		return '_'
	}, b.Name)
	return "evidence/" + b.SHA256[:min(12, len(b.SHA256))] + "-" + strings.TrimRight(name[max(0, len(name)-longest):], ".")
}

// Evidence returns the evidence files in the timeline of a case, each with its own [FileName].
func Evidence(d ask.CaseDocument) (files []federation.EvidenceBody) {
	known := map[string]bool{}
	for _, e := range d.Entries {
		var b federation.EvidenceBody
		if e.Kind == federation.EntryEvidence && json.Unmarshal(e.Body, &b) == nil && b.Validate() == nil &&
			!known[FileName(b)] {
			known[FileName(b)] = true
			files = append(files, b)
		}
	}
	return files
}

// Export is the content of an export.
type Export struct {
	Document ask.CaseDocument
	// Files contains the evidence files below the paths of [FileName]. It is nil if there is only a document.
	Files fs.FS
	close func() error
}

// Close closes the archive.
func (e Export) Close() error { return e.close() }

// Open reads an export: a folder, a ZIP archive, or only the document.
func Open(path string) (Export, error) {
	e, err := open(path)
	if err != nil {
		return Export{}, fmt.Errorf("reading the export of a case: %w", err)
	}
	return e, nil
}

func open(path string) (Export, error) {
	info, err := os.Stat(path)
	if err != nil {
		return Export{}, err
	}
	e := Export{close: func() error { return nil }}
	if info.IsDir() {
		e.Files = os.DirFS(path)
	} else if archive, err := zip.OpenReader(path); err == nil {
		e.Files, e.close = archive, archive.Close
	} else if !errors.Is(err, zip.ErrFormat) {
		return Export{}, err
	}
	var document io.ReadCloser
	if e.Files != nil {
		document, err = e.Files.Open(Document)
	} else {
		document, err = os.Open(path)
	}
	if err != nil {
		return Export{}, errors.Join(err, e.close())
	}
	e.Document, err = read(document)
	if err = errors.Join(err, document.Close()); err != nil {
		return Export{}, errors.Join(err, e.close())
	}
	return e, nil
}

// read decodes a document.
func read(r io.Reader) (d ask.CaseDocument, err error) {
	data, err := io.ReadAll(io.LimitReader(r, maxDocument+1))
	switch {
	case err != nil:
		return d, err
	case len(data) > maxDocument:
		return d, fault.New(fault.TooLarge, "the document exceeds %d bytes", maxDocument)
	}
	if err := json.Unmarshal(data, &d); err != nil || d.ID == "" || len(d.Entries) == 0 {
		return d, fault.New(fault.Invalid,
			"this is no document of a case, as written by auroramesh cases export and cases show --json")
	}
	return d, nil
}
