package sensor

import (
	"bufio"
	"bytes"
	"slices"
	"strings"
)

// recordLists contains the paths of lists in which tools export records. Each path has the keys that may precede the
// list in the outermost object. If any other key precedes the list, that object is itself a record, such as an OCSF
// finding with a list of resources.
var recordLists = map[string][]string{
	// OpenSearch and Elasticsearch
	"hits.hits":             {"took", "timed_out", "_scroll_id", "pit_id", "_clusters", "_shards", "num_reduce_phases"},
	"rawResponse.hits.hits": {"id", "isPartial", "isRunning", "isRestored", "loaded", "total"},
	"value":                 {"@odata.context", "@odata.count", "@odata.nextLink"}, // Microsoft Graph
	"Findings":              {"NextToken"},                                         // AWS Security Hub and GuardDuty
	"detail.findings":       {"version", "id", "detail-type", "source", "account", "time", "region", "resources"},
	"objects":               {"type", "id", "spec_version", "more", "next"},   // STIX and TAXII
	"response":              nil,                                              // MISP
	"results":               {"preview", "init_offset", "messages", "fields"}, // Splunk
	"resources":             {"meta", "errors"},                               // CrowdStrike
	"alerts":                nil,                                              // webhooks
}

// objectStart describes the JSON object that a reader reads next.
type objectStart struct {
	list   int  // the number of bytes up to the first element of its list of records, or 0 if it has no such list
	depth  int  // the number of objects around the list
	size   int  // in bytes if it has no list and ends within the buffer of the reader, and otherwise 0
	pretty bool // it has several lines
}

// findList looks for a list of records inside the JSON object that r reads next. more are the paths of further lists.
// If splitsGroups is set, the alerts in a notification of Alertmanager are such a list.
//
// It searches only the data in the buffer of r, and stops at the end of the object.
func findList(r *bufio.Reader, more []string, splitsGroups bool) objectStart {
	var (
		pretty  bool
		keys    []string // of the objects around the current byte; lists have the key "[]"
		key     string   // the last text, which is a key if a colon follows
		before  []string // the keys of the outermost object so far
		text    = -1     // where the current text begins
		escaped bool
		comma   bool // a comma and a line break precede the current byte
		last    byte // the last byte that is no white space
	)
	head := buffered(r, 0)
	for n := 0; ; n++ {
		if n == len(head) {
			if head = buffered(r, n); n == len(head) {
				return objectStart{pretty: pretty}
			}
		}
		for text >= 0 && !escaped && n+1 < len(head) && head[n] != '"' && head[n] != '\\' && head[n] != '\n' {
			n++ // most bytes are inside texts
		}
		c := head[n]
		// A line that was cut off must not make the search wait for the end of its object, which a log never gets.
		isValueDue := len(keys) == 0 || last == ':' || keys[len(keys)-1] == "[]" && (last == '[' || last == ',')
		if text >= 0 && c == '\n' || text < 0 && c == '{' && !isValueDue {
			return objectStart{pretty: pretty}
		}
		// A key that follows a line break shows that the object has several lines. Another object would show that the line
		// is damaged.
		pretty = pretty || comma && c == '"' && len(keys) == 1
		comma = comma && isSpace(c) || c == '\n' && text < 0 && last == ','
		if !isSpace(c) {
			last = c
		}
		if text >= 0 {
			switch {
			case escaped:
				escaped = false
			case c == '\\':
				escaped = true
			case c == '"':
				key, text = string(head[text:n]), -1
			}
			continue
		}
		switch c {
		case '"':
			text = n + 1
		case ':':
			if len(keys) == 1 {
				before = append(before, key)
			}
		case '\n':
			pretty = pretty || len(keys) == 1 && key == ""
		case '{':
			keys, key = append(keys, key), ""
		case '[':
			isGroup := splitsGroups && len(keys) == 1 && key == "alerts" && slices.Contains(before, "receiver")
			if len(keys) > 0 && (isGroup || isRecordList(keys, key, before, more)) && followedByObject(r, n+1) {
				return objectStart{list: n + 1, depth: len(keys), pretty: pretty}
			}
			keys = append(keys, "[]")
		case '}', ']':
			keys = keys[:max(0, len(keys)-1)]
		}
		if len(keys) == 0 && c == '}' {
			return objectStart{size: n + 1, pretty: pretty}
		}
		if len(keys) == 0 || len(keys) > maxDepth { // the object is invalid, or it is something else
			return objectStart{pretty: pretty}
		}
	}
}

// buffered returns the buffered data of r without consuming it. If the buffer has at most n bytes, it waits for one
// more byte only, because a growing file may not have further ones yet.
func buffered(r *bufio.Reader, n int) []byte {
	if r.Buffered() <= n {
		_, _ = r.Peek(n + 1) // the reader keeps the error for its next call
	}
	head, _ := r.Peek(r.Buffered())
	return head
}

// isRecordList reports whether the list with the given key contains records. keys are the keys of the objects around
// the list. outerKeys are the keys of the outermost object up to and including the key that leads to the list.
// [recordLists] must allow all outerKeys except the last. morePaths are the paths of further lists, which may follow
// any keys.
func isRecordList(keys []string, key string, outerKeys, morePaths []string) bool {
	isPath := func(path string) bool { // joining the keys would take long for long keys
		for _, outer := range keys[1:] {
			rest, ok := strings.CutPrefix(path, outer)
			if !ok || !strings.HasPrefix(rest, ".") {
				return false
			}
			path = rest[1:]
		}
		return path == key
	}
	for path, allowed := range recordLists {
		if isPath(path) && !slices.ContainsFunc(outerKeys[:max(0, len(outerKeys)-1)], func(name string) bool {
			return !slices.Contains(allowed, name)
		}) {
			return true
		}
	}
	return slices.ContainsFunc(morePaths, isPath)
}

// followedByObject reports whether the first element of a list is an object, or the list is empty. n is the number of
// bytes before the first element.
func followedByObject(r *bufio.Reader, n int) bool {
	for ; ; n++ {
		head := buffered(r, n)
		if len(head) <= n {
			return false
		}
		if c := head[n]; !isSpace(c) {
			return c == '{' || c == ']'
		}
	}
}

// peekLine returns the next line of r, or as much of it as fits into the buffer, without consuming it.
func peekLine(r *bufio.Reader) string {
	for n := 0; ; n++ {
		if head := buffered(r, n); n == len(head) || head[n] == '\n' {
			return strings.TrimRight(string(head[:n]), "\r")
		}
	}
}

// findTable returns the table whose header is the next line of r, or nil if that line is no header.
func findTable(r *bufio.Reader) *table {
	line := peekLine(r)
	if _, isEvent := parseLine(line, current); isEvent {
		return nil
	}
	if strings.HasPrefix(line, "#") && !strings.HasPrefix(line, "#separator") && !strings.HasPrefix(line, "#fields") {
		return nil
	}
	return newTable(line)
}

// maxTitleRows is the maximum number of lines above the header of a table.
const maxTitleRows = 10

// titleSize returns the number of bytes in the title of a table, which are the lines above its header. It returns 0 if
// the data in the buffer of r is no table with a title.
func titleSize(r *bufio.Reader) int {
	const minColumns = 3
	head := buffered(r, 0)
	lines := bytes.SplitAfterN(head, []byte("\n"), maxTitleRows+3)
	size := 0
	for i := 0; i+2 < len(lines); i++ {
		line := strings.TrimRight(string(lines[i]), "\r\n")
		if _, isEvent := parseLine(line, current); isEvent || strings.ContainsAny(line, "{<=") {
			break
		}
		if t := newTable(line); t != nil && !t.zeek && len(t.columns) >= minColumns {
			row, err := t.cells(string(lines[i+1]))
			if err == nil && len(row) >= len(t.columns) {
				return size
			}
			break
		}
		size += len(lines[i])
	}
	return 0
}
