// Package feed reads lists of indicators: text, CSV, JSON Lines, MISP, STIX bundles and TAXII 2.1 collections, from
// files and from URLs that a person has given.
//
// A source is read whole before its result is used. If any part of it is missing or damaged, reading fails, so that
// nobody takes an incomplete list for a complete one.
package feed

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/netip"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/sharing/label"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Item is one value of a source. Reason, TLP and Until are empty if the source does not give them.
type Item struct {
	Type, Value string // in the form in which alerts contain it
	Reason      string
	TLP         federation.TLP
	Until       time.Time
	// InLargeRange is set for each network of a range that needs a confirmation for block lists.
	InLargeRange bool
}

// Rejected is a value of a source that cannot be an indicator.
type Rejected struct{ Where, Value, Why string }

// List is the content of a source. Skipped is the number of values that the source does not give for detection, or that
// have ended.
type List struct {
	Items    []Item
	Rejected []Rejected
	Skipped  int
	// Unresolved lists the markings that are no known labels. Their values have the label amber+strict, or a stricter one.
	Unresolved []string
	// Omitted says which parts of the source were left out, apart from Rejected.
	Omitted []Omission
	// Ended is the number of skipped values that the source has revoked, or that are not valid at this time. A source
	// with such values is not empty, even if it has no items.
	Ended int
	// Damaged contains the values of rejected rows. They are still in the source, so an import must not withdraw them.
	Damaged []Item
	// Old is the number of IP addresses that the source last changed more than a year ago.
	Old int
	// Warnings name values that were read, but may not be meant as indicators.
	Warnings []string
}

// Omission counts the parts of a source that were left out for one reason. First is the place of the first one.
type Omission struct {
	What, First string
	Count       int
}

// omit notes that a part of the source was left out.
func (l *List) omit(where, what string) { l.addOmission(Omission{What: what, First: where, Count: 1}) }

func (l *List) addOmission(n Omission) {
	if i := slices.IndexFunc(l.Omitted, func(o Omission) bool { return o.What == n.What }); i >= 0 {
		l.Omitted[i].Count += n.Count
		return
	}
	l.Omitted = append(l.Omitted, n)
}

// addList adds the content of another file of the same source.
func (l *List) addList(other List) {
	l.Items, l.Rejected = append(l.Items, other.Items...), append(l.Rejected, other.Rejected...)
	l.Damaged = append(l.Damaged, other.Damaged...)
	l.Skipped, l.Ended, l.Old = l.Skipped+other.Skipped, l.Ended+other.Ended, l.Old+other.Old
	for _, o := range other.Omitted {
		l.addOmission(o)
	}
	for _, marking := range other.Unresolved {
		l.labelOf(label.Found{Unresolved: marking})
	}
}

// skip notes a value that the source does not give for detection.
func (l *List) skip(where, what string) {
	l.Skipped++
	l.omit(where, what)
}

// skipEnded notes a value that is not valid at this time.
func (l *List) skipEnded(where, what string) {
	l.Ended++
	l.skip(where, what)
}

func (l *List) reject(where, text, why string) {
	if last := len(l.Rejected) - 1; last >= 0 && l.Rejected[last].Why == why {
		why = l.Rejected[last].Why // they share its memory
	}
	if len(text) > maxExcerpt { // not inside a word, because only a whole secret can be hidden
		text = text[:strings.LastIndexAny(text[:maxExcerpt], " \t\"?,;")+1] + "…"
	}
	l.Rejected = append(l.Rejected, Rejected{where, strings.Clone(text), why})
}

// maxUnresolved is the highest number of markings in [List.Unresolved].
const maxUnresolved = 20

// labelOf returns the label of a value, and notes a marking that could not be resolved.
func (l *List) labelOf(found label.Found) federation.TLP {
	if m := found.Unresolved; m != "" && len(l.Unresolved) < maxUnresolved && !slices.Contains(l.Unresolved, m) {
		l.Unresolved = append(l.Unresolved, m)
	}
	return found.TLP
}

// Source says where a list is and how to read it.
type Source struct {
	Location string // path of a file or folder, - for standard input, or a URL
	Stdin    io.Reader
	// Format is one of [Formats]. If it is empty, the content decides.
	Format         string
	Column         string // of the values in a CSV file; a name or a number from 1, or several with commas
	User, Password string // for the URL
	Client         *http.Client
	Now            time.Time
	// MaxAge skips the values that the source last changed longer ago. 0 is no limit. Values without a date have no age.
	MaxAge time.Duration
	// AllAttributes also reads the attributes of MISP that lack to_ids.
	AllAttributes bool
	// KeepAllowed also reads the rows and lines with a word such as "allowed" or "benign".
	KeepAllowed bool
	// Cache keeps the events of a MISP feed for the next reading with the same settings. It can be nil.
	Cache *Cache
	// These are pointers, so that sources stay comparable.
	markings *label.Markings
	header   *http.Header
	stored   *StoredValues
	usage    *usage // of the present call of Read
}

// WithHeader returns the source with headers for its requests. They are not sent to another host after a redirect.
func (s Source) WithHeader(h http.Header) Source {
	s.header = &h
	return s
}

// WithMarkings returns the source with labels for markings, in lower case, that are unknown. An empty label restricts
// nothing.
func (s Source) WithMarkings(m map[string]federation.TLP) Source {
	s.markings = new(label.Markings(m))
	return s
}

func (s Source) knownMarkings() label.Markings {
	if s.markings == nil {
		return nil
	}
	return *s.markings
}

// Formats returns every format.
func Formats() []string { return []string{"text", "csv", "misp", "stix", "taxii"} }

// Read reads a source. It returns an error if the source is empty, incomplete or too large.
func (s Source) Read(ctx context.Context) (List, error) {
	s.usage = new(usage)
	list, err := s.read(ctx)
	if err == nil {
		err = list.compact(s)
	}
	if err != nil {
		return List{}, err
	}
	hide := s.secretHider()
	for i := range list.Rejected { // an error page can repeat the request
		list.Rejected[i].Value = hide.Replace(list.Rejected[i].Value)
	}
	return list, nil
}

func (s Source) read(ctx context.Context) (List, error) {
	if s.Format == "taxii" || s.Format == "" && s.isCollection() {
		return s.readTAXII(ctx)
	}
	isFolder := strings.HasSuffix(s.path(), "/")
	if !s.isURL() {
		info, err := os.Stat(s.Location)
		isFolder = err == nil && info.IsDir()
	}
	if isFolder && (!s.isURL() || s.Format == "misp") {
		return s.manifest().readFile(ctx)
	}
	list, err := s.readFile(ctx)
	if isFolder && s.Format == "" && len(list.Items)+list.Skipped == 0 { // perhaps the folder of a MISP feed
		feed, isJSON := s.manifest(), false
		events, errEvents := feed.load(ctx, func(c *content) (List, error) {
			if isJSON = jsonStart.Match(c.head); !isJSON {
				return List{}, nil
			}
			return feed.readJSON(ctx, c)
		})
		if isJSON {
			return events, errEvents
		}
	}
	return list, err
}

// jsonStart matches the beginning of a JSON object or list, but not a line such as "[Domains]".
var jsonStart = regexp.MustCompile(`^\s*(\{|\[\s*[{"\]])`)

// wrappedJSON matches JSON after comments or in a code block of Markdown.
var wrappedJSON = regexp.MustCompile(`^(\s*((#|//|` + "```" + `).*\n|/\*(?s:.*?)\*/))+\s*(\[\s*)?\{\s*"`)

// excelDelimiter matches the first line of a table that names its delimiter for Excel.
var excelDelimiter = regexp.MustCompile(`^"?sep=([,;\t|])"?\r?\n`)

// readFile reads the file at the location. If the source names no format, the content decides, and then the name.
func (s Source) readFile(ctx context.Context) (List, error) {
	return s.load(ctx, func(c *content) (List, error) {
		switch {
		case s.Format == "" && isJSONTable(c.head):
			return s.readJSONLines(c)
		case s.Format == "misp" || s.Format == "stix" || s.Format == "" && jsonStart.Match(c.head):
			return s.readJSON(ctx, c)
		case s.Format == "text":
			return s.readText(c)
		case s.Format == "" && wrappedJSON.Match(c.head[:min(len(c.head), sniffLength)]): // a comment may contain a label
			return List{}, fault.New(fault.Invalid,
				"%s is JSON with a comment or a code fence before it: remove the text around the JSON", s.Name())
		}
		extension := strings.ToLower(path.Ext(c.name))
		if m := excelDelimiter.FindSubmatch(c.head); m != nil {
			c.block = c.block[len(m[0])-1:] // the end of the line stays, for the numbers of the lines
			return s.readCSV(c, rune(m[1][0]))
		}
		delimiter, isTable := findDelimiter(c.head)
		if isTable || s.Format == "csv" || s.Column != "" || extension == ".csv" || extension == ".tsv" {
			return s.readCSV(c, delimiter)
		}
		return s.readText(c)
	})
}

// entry is a place in a source, with the fields that all values at this place get.
type entry struct {
	Item
	where   string
	changed time.Time // when the source last changed or saw the value, or zero
}

// addCell adds the values in a cell or an attribute, or the reason why it has none. The parameter kind is their type,
// or empty.
func (l *List) addCell(s Source, e entry, kind, text string) {
	values := readCell(kind, text)
	if len(values) == 0 {
		why := "not " + federation.IndicatorForm
		if _, _, err := federation.ReadValue(kind, text); err != nil && len(fault.Of(err).Fields) > 0 {
			why = "not " + fault.Of(err).Fields[0].Allowed
		}
		if _, isRange := readRange(text); isRange {
			why = invalidRange
		} else if strings.Contains(text, "://") && strings.Contains(text, "<") {
			why = "a URL with a placeholder such as <ID>"
		}
		l.reject(e.where, text, why)
	}
	l.add(s, e, values)
}

// oldAge is the age from which an address counts in [List.Old].
const oldAge = 365 * 24 * time.Hour

func (s Source) isTooOld(changed time.Time) bool {
	return s.MaxAge > 0 && !changed.IsZero() && s.Now.Sub(changed) > s.MaxAge
}

// add adds the values of an entry.
func (l *List) add(s Source, e entry, values []value) {
	var age time.Duration
	if !e.changed.IsZero() {
		age = s.Now.Sub(e.changed)
	}
	for _, v := range values {
		isAddress := v.kind == string(federation.IP)
		switch {
		case isAddress && isPlaceholder(v.text):
			l.reject(e.where, v.text, "not the address of a particular host or network")
		case v.kind == fileKind && isPattern(v.text):
			l.skip(e.where, patterns)
		case s.isTooOld(e.changed):
			l.skipEnded(e.where, oldValues)
		default:
			if isAddress && age > oldAge {
				l.Old++
			}
			// The copy frees the text around the value.
			e.Type, e.Value, e.InLargeRange = v.kind, strings.Clone(v.text), v.inLargeRange
			l.Items = append(l.Items, e.Item)
			s.usage.unchecked += len(e.Value)
		}
	}
}

// isPlaceholder reports whether an address or a network stands for every address.
func isPlaceholder(text string) bool {
	address, err := netip.ParseAddr(text)
	return err == nil && address.IsUnspecified() || strings.HasSuffix(text, "/0")
}

// restrictAll gives all values at least a label, which may be empty.
func (l *List) restrictAll(tlp federation.TLP) {
	for i := range l.Items {
		l.Items[i].TLP = label.Strictest(l.Items[i].TLP, tlp)
	}
}

// keep notes the values of a rejected row.
func (l *List) keep(values []value) {
	for _, v := range values {
		if v.kind != string(federation.IP) || !isPlaceholder(v.text) {
			l.Damaged = append(l.Damaged, Item{Type: v.kind, Value: strings.Clone(v.text)})
		}
	}
}

// timeOf reads seconds since 1970, or a text that begins with a day, such as "2026-01-05 10:00:00" or "20260105". A day
// counts with its end. It returns the zero time for any other text.
func timeOf(text string) time.Time {
	if seconds, err := strconv.ParseInt(text, 10, 64); err == nil && len(text) == 10 {
		return time.Unix(seconds, 0)
	}
	for _, layout := range []string{time.DateOnly, "20060102"} {
		if day, err := time.Parse(layout, text[:min(len(text), len(layout))]); err == nil {
			return day.Add(24*time.Hour - time.Second)
		}
	}
	return time.Time{}
}

func decode(data []byte, name string, into any) error {
	err := json.Unmarshal(data, into)
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return fault.New(fault.Invalid, "%s is neither MISP nor STIX: %s has an unexpected type (%s)", name,
			cmp.Or(wrong.Field, "its content"), wrong.Value)
	}
	if wrong, ok := errors.AsType[*time.ParseError](err); ok {
		return fault.New(fault.Invalid, "%s has the invalid time %.40q: use a time such as 2027-01-31T12:00:00Z", name,
			wrong.Value)
	}
	if err != nil {
		return fault.New(fault.Invalid, "%s is not valid JSON: %v", name, err)
	}
	return nil
}

// lineAt returns the number of the line, from 1, that contains the byte at an offset.
func lineAt(data []byte, offset int) int {
	return 1 + bytes.Count(data[:max(0, min(offset, len(data)))], []byte("\n"))
}
