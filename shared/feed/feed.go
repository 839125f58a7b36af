// Package feed reads lists of indicators: text, CSV, MISP feeds and TAXII 2.1 collections, from files and from URLs
// that a person has given.
//
// A source is read whole before its result is used. If any part of it is missing or damaged, reading fails, so that
// nobody takes an incomplete list for a complete one.
package feed

import (
	"bytes"
	"context"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/label"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/period"
)

// MaxItems is the highest number of values in a source.
const MaxItems = 100_000

// maxFile is the maximum size of a file in bytes.
const maxFile = 256 << 20

// Item is one value of a source. Reason, TLP and Until are empty if the source does not give them.
type Item struct {
	Type, Value string // in the form in which alerts contain it
	Reason      string
	TLP         federation.TLP
	Until       time.Time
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
	// Format is text, csv, misp or taxii. If it is empty, the content decides.
	Format         string
	Column         string // of the values in a CSV file; a name or a number from 1
	User, Password string // for the URL
	Client         *http.Client
	Now            time.Time
	markings       *label.Markings // a pointer, so that sources stay comparable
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
func Formats() []string { return []string{"text", "csv", "misp", "taxii"} }

// Read reads a source. It returns an error if the source is empty, incomplete or too large.
func (s Source) Read(ctx context.Context) (List, error) {
	list, err := s.read(ctx)
	if err != nil {
		return List{}, err
	}
	// The last of several equal values counts, with the strictest of their labels.
	last := map[[2]string]int{}
	for i, item := range list.Items {
		if earlier, ok := last[[2]string{item.Type, item.Value}]; ok {
			list.Items[i].TLP = label.Strictest(list.Items[earlier].TLP, item.TLP)
		}
		last[[2]string{item.Type, item.Value}] = i
	}
	var distinct []Item
	for i, item := range list.Items {
		if last[[2]string{item.Type, item.Value}] == i {
			distinct = append(distinct, item)
		}
	}
	list.Items = distinct
	if len(distinct) > MaxItems {
		return List{}, fault.New(fault.TooLarge, "%s has %d values: the limit is %d", s.name(), len(distinct), MaxItems)
	}
	return list, nil
}

func (s Source) name() string {
	if u, err := url.Parse(s.Location); err == nil && u.User != nil {
		return u.Redacted()
	}
	return s.Location
}

func (s Source) isURL() bool {
	return strings.HasPrefix(s.Location, "http://") || strings.HasPrefix(s.Location, "https://")
}

func (s Source) read(ctx context.Context) (List, error) {
	if s.Format == "taxii" || s.Format == "" && s.isURL() && strings.Contains(s.Location, "/collections/") {
		return s.readTAXII(ctx)
	}
	if info, err := os.Stat(s.Location); s.isURL() && strings.HasSuffix(s.Location, "/") ||
		!s.isURL() && err == nil && info.IsDir() {
		s.Location = strings.TrimSuffix(s.Location, "/") + "/manifest.json" // a MISP feed
	}
	data, err := s.open(ctx, s.Location)
	if err != nil {
		return List{}, err
	}
	data = bytes.TrimPrefix(data, []byte("\uFEFF"))
	isJSON := bytes.HasPrefix(bytes.TrimSpace(data), []byte("{"))
	switch {
	case s.Format == "misp" || s.Format == "" && isJSON:
		return s.readMISP(ctx, data)
	case s.Format == "csv" || s.Format == "" && (s.Column != "" || strings.HasSuffix(strings.ToLower(s.Location), ".csv")):
		return s.readCSV(data)
	}
	return readText(data), nil
}

// open returns the content of a file or a URL.
func (s Source) open(ctx context.Context, location string) ([]byte, error) {
	if location == "-" {
		return readAll(s.Stdin, "standard input")
	}
	if !s.isURL() {
		f, err := os.Open(location)
		if err != nil {
			return nil, fmt.Errorf("reading the list: %w", err)
		}
		defer func() { _ = f.Close() }() // opened for reading only
		return readAll(f, location)
	}
	return s.get(ctx, location, "*/*")
}

// get requests a URL and returns the body of a successful response.
func (s Source) get(ctx context.Context, location, accept string) ([]byte, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, location, nil)
	if err != nil {
		return nil, fmt.Errorf("reading the list: %w", err)
	}
	r.Header.Set("Accept", accept)
	if s.User != "" || s.Password != "" {
		r.SetBasicAuth(s.User, s.Password)
	}
	response, err := s.Client.Do(r)
	if err != nil {
		return nil, fmt.Errorf("reading the list: %w", err)
	}
	defer func() { _ = response.Body.Close() }() // everything was read
	if response.StatusCode != http.StatusOK {
		return nil, fault.New(fault.Unavailable, "%s returned the status %s", r.URL.Redacted(), response.Status)
	}
	return readAll(response.Body, r.URL.Redacted())
}

func readAll(r io.Reader, name string) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, maxFile+1))
	switch {
	case err != nil:
		return nil, fmt.Errorf("reading %s: %w", name, err)
	case len(data) > maxFile:
		return nil, fault.New(fault.TooLarge, "%s has more than %d bytes", name, maxFile)
	}
	return data, nil
}

// add adds a value, or the reason why it cannot be an indicator.
func (l *List) add(where, kind, text string, item Item) {
	typeName, value, ok := federation.ReadIndicator(kind, text)
	if !ok {
		why := "not " + federation.IndicatorForm
		if kind != "" {
			why = "not " + federation.IOCAllowed(kind+": "+text)
		}
		l.Rejected = append(l.Rejected, Rejected{where, text, why})
		return
	}
	item.Type, item.Value = typeName, value
	l.Items = append(l.Items, item)
}

// readText reads one value per line. Text after # is a comment.
func readText(data []byte) List {
	var list List
	line := 0
	for text := range bytes.Lines(data) {
		line++
		value := strings.TrimSpace(string(text))
		if before, _, ok := strings.Cut(value, " #"); ok {
			value = strings.TrimSpace(before)
		}
		if value != "" && value[0] != '#' && value[0] != ';' {
			list.add("line "+strconv.Itoa(line), "", value, Item{})
		}
	}
	return list
}

// Names of the columns that readCSV recognises, in lower case.
var (
	valueColumns = []string{
		"value", "indicator", "ioc", "ioc_value", "url", "ip", "ip_address", "dst_ip", "domain", "sha256_hash", "hash",
	}
	typeColumns   = []string{"type", "indicator_type", "ioc_type"}
	reasonColumns = []string{"reason", "comment", "description", "threat"}
	labelColumns  = []string{"tlp", "tlp_level", "tlp_marking", "marking", "markings", "traffic_light_protocol"}
	tagColumns    = []string{"tags", "tag", "labels", "attribute_tag", "event_tag"}
	untilColumns  = []string{"until", "valid_until", "expires"}
)

// readCSV reads a CSV file. The first line, or the last comment before the first value, has the names of the columns.
func (s Source) readCSV(data []byte) (List, error) {
	var list List
	r := csv.NewReader(bytes.NewReader(data))
	r.FieldsPerRecord, r.LazyQuotes, r.TrimLeadingSpace = -1, true, true
	at := map[string]int{}
	var names []string
	find := func(of []string) {
		names = nil
		for _, n := range of {
			names = append(names, strings.ToLower(strings.Trim(n, "# \"")))
		}
	}
	column := func(known []string) int {
		for _, k := range known {
			if i := slices.Index(names, k); i >= 0 {
				return i
			}
		}
		return -1
	}
	for isHeader := true; ; {
		record, err := r.Read()
		if errors.Is(err, io.EOF) {
			return list, nil
		}
		if err != nil {
			return List{}, fmt.Errorf("reading the CSV file: %w", err)
		}
		line, _ := r.FieldPos(0)
		if strings.HasPrefix(strings.TrimSpace(record[0]), "#") {
			if len(record) > 1 {
				find(record)
			}
			continue
		}
		if isHeader {
			isHeader = false
			isNames := len(names) == 0
			if isNames {
				find(record)
			}
			known := valueColumns
			if s.Column != "" {
				known = []string{strings.ToLower(s.Column)}
			}
			at["value"] = column(known)
			if n, err := strconv.Atoi(s.Column); err == nil && n >= 1 {
				at["value"] = n - 1
				_, _, isValue := federation.ReadIndicator("", record[min(n, len(record))-1])
				isNames = isNames && !isValue
			}
			if at["value"] < 0 {
				return List{}, fault.New(fault.Invalid,
					"no column has the values: choose one of the columns %s with --column, or its number", strings.Join(names, ", "))
			}
			at["type"], at["reason"], at["until"] = column(typeColumns), column(reasonColumns), column(untilColumns)
			if isNames {
				continue
			}
		}
		field := func(name string) string {
			if i := at[name]; i >= 0 && i < len(record) {
				return strings.TrimSpace(record[i])
			}
			return ""
		}
		item := Item{Reason: shorten(field("reason"))}
		item.TLP = list.labelOf(labelsInRow(names, record, s.knownMarkings()))
		if until := field("until"); until != "" {
			var ok bool
			if item.Until, ok = period.ParseEnd(until); !ok {
				list.Rejected = append(list.Rejected,
					Rejected{"line " + strconv.Itoa(line), until, "not a date such as 2027-01-31"})
				continue
			}
			if !item.Until.After(s.Now) {
				list.Skipped++
				continue
			}
		}
		value, kind := field("value"), field("type")
		if _, _, ok := federation.ReadIndicator(kind, value); !ok && kind != federation.Asset {
			kind = "" // other lists use other names of types
		}
		list.add("line "+strconv.Itoa(line), kind, value, item)
	}
}

// labelsInRow returns the labels in all columns of a row that contain labels or tags.
func labelsInRow(names, row []string, markings label.Markings) (found label.Found) {
	for i, name := range names[:min(len(names), len(row))] {
		add := found.AddTag
		if slices.Contains(labelColumns, strings.ReplaceAll(name, " ", "_")) {
			add = found.AddValue
		} else if !slices.Contains(tagColumns, name) {
			continue
		}
		for text := range label.Split(row[i]) {
			add(text, markings)
		}
	}
	return found
}

// shorten returns a reason of the permitted length.
func shorten(reason string) string {
	if r := []rune(reason); len(r) > federation.MaxIndicatorReason {
		return string(r[:federation.MaxIndicatorReason-1]) + "…"
	}
	return reason
}

// beside returns the location of another file in the folder of s.
func (s Source) beside(name string) string {
	if !s.isURL() {
		return filepath.Join(filepath.Dir(s.Location), name)
	}
	u, err := url.Parse(s.Location)
	if err != nil {
		return s.Location
	}
	return u.ResolveReference(&url.URL{Path: name}).String()
}

func decode(data []byte, name string, into any) error {
	if err := json.Unmarshal(data, into); err != nil {
		return fault.New(fault.Invalid, "%s is not valid JSON: %v", name, err)
	}
	return nil
}
