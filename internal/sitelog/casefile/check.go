package casefile

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"maps"
	"slices"

	"github.com/auroramesh/auroramesh/internal/sitelog/logrules"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// Keys contains the known public keys of each site, present and former ones.
type Keys map[federation.SiteID][]string

// Report is the result of checking an export.
type Report struct {
	ID      string `json:"id"` // of the case
	Title   string `json:"title"`
	Entries int    `json:"entries"`
	Files   int    `json:"files"` // number of unchanged evidence files
	Sites   []Site `json:"sites"`
	// Faults lists the entries, fields and files that were changed, added or forged.
	Faults []Fault `json:"faults"`
	// MissingEntries is the lowest possible number of entries that are missing before the last one. Entries that are
	// missing after it leave no trace.
	MissingEntries int64    `json:"missing_entries"`
	MissingFiles   []string `json:"missing_files"`
	// Erased lists the entries whose content was erased. The signature of the erasure covers their other fields.
	Erased []Erased `json:"erased,omitempty"`
	// Outdated lists the fields of the case that are right by the rules of the older version that wrote the export, and
	// have another value by the rules of this version.
	Outdated []string `json:"outdated_fields,omitempty"`
	// NewerRules is set if the export names rules that this version does not know, and fields of the case do not match
	// the entries. These fields are in Faults, but only a newer version can tell whether somebody has changed them.
	NewerRules bool `json:"newer_rules,omitempty"`
}

// Erased names an erased entry and its erasure.
type Erased struct {
	Entry   string            `json:"entry_id"`
	Erasure string            `json:"erasure_id"`
	Site    federation.SiteID `json:"site_id"` // that erased it
	Reason  string            `json:"reason"`
}

// Site says who signed the entries of a site.
type Site struct {
	Site    federation.SiteID `json:"site_id"`
	Entries int               `json:"entries"`
	Keys    []string          `json:"keys"` // with which the entries are signed
	// Known is set if a key of the site is known. Otherwise, the signatures do not prove that the site wrote the entries.
	Known bool `json:"known"`
}

// Fault is one fault in an export.
type Fault struct {
	Place   string `json:"place"` // for example "entry ID", "field title" or "file PATH"
	Problem string `json:"problem"`
	// Entry is the entry as it is in the document, or nil.
	Entry *federation.Entry `json:"entry,omitempty"`
}

// Check checks each signature and each evidence file of an export, and whether the case is the merge of its entries.
func Check(e Export, keys Keys) (Report, error) {
	d := e.Document
	r := Report{
		ID: d.ID, Title: d.Title, Entries: len(d.Entries), Sites: []Site{}, Faults: []Fault{}, MissingFiles: []string{},
	}
	seen := map[string]bool{}
	for i := range d.Entries {
		d.Entries[i].Body = signedForm(d.Entries[i].Body)
	}
	for i := range d.Entries {
		entry := &d.Entries[i].Entry
		problem := check(*entry, d.ID, keys[entry.Site])
		if entry.IsErased() {
			problem = r.checkErased(*entry, d.Entries)
		}
		if problem != "" {
			r.Faults = append(r.Faults, Fault{"entry " + entry.ID, problem, entry})
		} else if seen[entry.ID] {
			r.Faults = append(r.Faults, Fault{"entry " + entry.ID, "is in the document more than once", entry})
		}
		seen[entry.ID] = true
		r.addSite(*entry, keys)
	}
	slices.SortFunc(r.Sites, func(a, b Site) int { return cmp.Compare(a.Site, b.Site) })
	r.MissingEntries = missing(d.Entries)
	if len(r.Faults) == 0 { // a changed entry also changes the case
		r.checkCase(d)
	}
	return r, r.checkFiles(e)
}

// check returns the problem of an entry, or an empty text if it has none.
func check(e federation.Entry, caseID string, known []string) string {
	switch {
	case e.Signature == "":
		return "has no signature"
	case !function.IsSignedBy(e, []string{e.Key}):
		return "was changed after " + string(e.Site) + " had signed it"
	case len(known) > 0 && !slices.Contains(known, e.Key):
		return "is signed with another key than that of " + string(e.Site)
	case e.About != federation.AboutCase(caseID):
		return "belongs to something else: " + e.About
	}
	return ""
}

// checkErased returns the problem of an erased entry, or an empty text if an erasure in the document has its fields.
func (r *Report) checkErased(e federation.Entry, all []ask.TimelineEntry) string {
	for _, erasure := range all {
		b, ok := erasure.Erasure()
		if ok && b.Entry != nil && bytes.Equal(b.Entry.Remains(erasure.Entry).Signed(), e.Signed()) {
			r.Erased = append(r.Erased, Erased{e.ID, erasure.ID, erasure.Site, b.Reason})
			return ""
		}
	}
	return "is marked as erased, but no erasure has its fields"
}

func (r *Report) addSite(e federation.Entry, keys Keys) {
	i := slices.IndexFunc(r.Sites, func(s Site) bool { return s.Site == e.Site })
	if i < 0 {
		i, r.Sites = len(r.Sites), append(r.Sites, Site{Site: e.Site, Keys: []string{}, Known: len(keys[e.Site]) > 0})
	}
	s := &r.Sites[i]
	if s.Entries++; e.Key != "" && !slices.Contains(s.Keys, e.Key) {
		s.Keys = append(s.Keys, e.Key)
	}
}

// missing returns the minimum number of entries that are missing from a timeline. Sites number entries without gaps in
// the field Order, starting at 1, so each unused number below the highest one stands for at least one missing entry.
func missing(entries []ask.TimelineEntry) (n int64) {
	orders := make([]int64, len(entries))
	for i, e := range entries {
		orders[i] = e.Order
	}
	slices.Sort(orders)
	last := int64(0)
	for _, o := range slices.Compact(orders) {
		n, last = n+max(0, o-last-1), o
	}
	return n
}

// checkCase compares the fields of the case, which have no signature, with the merge of the entries.
func (r *Report) checkCase(d ask.CaseDocument) {
	merged, ok := ask.NewCaseDocument(d.Entries)
	if !ok {
		r.Faults = append(r.Faults, Fault{Place: "entry " + d.ID, Problem: "is missing, although it opened the case"})
		return
	}
	changed := differences(d.Case, merged.Case)
	if len(changed) == 0 {
		return
	}
	outdated := changed
	for _, c := range olderMerges(d) {
		if names := differences(d.Case, c); len(names) < len(changed) {
			changed = names
		}
	}
	if len(changed) == 0 {
		r.Outdated = outdated
	}
	r.NewerRules = d.Rules > logrules.OfCases
	for _, name := range changed {
		r.Faults = append(r.Faults, Fault{Place: "field " + name, Problem: "does not match the entries"})
	}
}

// olderMerges returns the cases that an older version may have written for the entries of a document.
func olderMerges(d ask.CaseDocument) (all []federation.Case) {
	entries := make([]federation.Entry, len(d.Entries))
	for i, e := range d.Entries {
		entries[i] = e.Entry
	}
	if d.Rules != 0 {
		c, _ := logrules.MergeCase(d.Rules, entries)
		return []federation.Case{c}
	}
	// Any site may have merged the case, and an older command has then dropped the fields that it does not know.
	for site := logrules.OfCases; site > 0; site-- {
		c, _ := logrules.MergeCase(site, entries)
		for command := site; command > 0; command-- {
			all = append(all, logrules.KnownFields(command, c))
		}
	}
	return all
}

// differences returns the sorted names of the fields in which two cases differ.
func differences(a, b federation.Case) []string {
	first, second := fields(a), fields(b)
	all := maps.Clone(first)
	maps.Copy(all, second) // some fields are omitted if they are empty
	return slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(name string) bool {
		return bytes.Equal(first[name], second[name])
	})
}

// fields returns the fields of a case as JSON.
func fields(c federation.Case) (all map[string]json.RawMessage) {
	data, err := federation.Marshal(c)
	if err == nil {
		err = json.Unmarshal(data, &all)
	}
	if err != nil {
		panic(err) // cannot happen: the case was decoded from JSON
	}
	return all
}

// checkFiles compares the evidence files with the SHA-256 in their entries.
func (r *Report) checkFiles(e Export) error {
	for _, b := range Evidence(e.Document) {
		path := FileName(b)
		if e.Files == nil {
			r.MissingFiles = append(r.MissingFiles, b.Name)
			continue
		}
		hash, err := hashOf(e.Files, path)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			r.MissingFiles = append(r.MissingFiles, b.Name)
		case err != nil:
			return err
		case hash != b.SHA256:
			r.Faults = append(r.Faults, Fault{Place: "file " + path, Problem: "was changed"})
		default:
			r.Files++
		}
	}
	return nil
}

// hashOf returns the SHA-256 of a file. It reads no more than one byte above the maximum size of a file.
func hashOf(files fs.FS, path string) (string, error) {
	f, err := files.Open(path)
	if err != nil {
		return "", err
	}
	hash := sha256.New()
	_, err = io.Copy(hash, io.LimitReader(f, federation.MaxFile+1))
	return hex.EncodeToString(hash.Sum(nil)), errors.Join(err, f.Close())
}

// signedForm returns a valid JSON value in the form in which sites sign it: without spaces, and with the escapes of
// [federation.Marshal]. Programs that format the document change both.
func signedForm(raw json.RawMessage) json.RawMessage {
	var compact bytes.Buffer
	if json.Compact(&compact, raw) != nil {
		return raw
	}
	var signed []byte
	for data := compact.Bytes(); len(data) > 0; {
		end := 1
		if data[0] != '"' {
			signed, data = append(signed, data[0]), data[1:]
			continue
		}
		for ; data[end] != '"'; end++ {
			if data[end] == '\\' {
				end++
			}
		}
		var text string
		err := json.Unmarshal(data[:end+1], &text)
		encoded, marshalErr := federation.Marshal(text)
		if err != nil || marshalErr != nil {
			return raw
		}
		signed, data = append(signed, encoded...), data[end+1:]
	}
	return signed
}
