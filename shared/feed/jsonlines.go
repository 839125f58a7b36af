package feed

import (
	"bytes"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strconv"

	"github.com/auroramesh/auroramesh/internal/rules/label"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// maxLineFields is the highest number of different fields in JSON Lines.
const maxLineFields = 100

// isJSONLines reports whether the first line is a whole object, and another one begins after it.
func isJSONLines(data []byte) bool {
	first, rest, _ := bytes.Cut(bytes.TrimSpace(data), []byte("\n"))
	return bytes.HasPrefix(first, []byte("{")) && bytes.HasPrefix(bytes.TrimSpace(rest), []byte("{")) && json.Valid(first)
}

// readJSONLines reads one object per line. Unless they are STIX or MISP, they are the rows of a table.
func (s Source) readJSONLines(ctx context.Context, data []byte) (List, error) {
	if bytes.Count(data, []byte("\n")) > maxLines {
		return List{}, fault.New(fault.TooLarge, "%s has more than %d lines", s.Name(), maxLines)
	}
	lines := bytes.Split(data, []byte("\n"))
	isBlank := func(line []byte) bool { return len(bytes.TrimSpace(line)) == 0 }
	names := []string{"tlp"} // for the labels at any level of a line
	columns := map[string]int{}
	var rows []row
	var whole label.Found
	for i, line := range lines {
		if isBlank(line) {
			continue
		}
		var fields map[string]mispText
		if err := json.Unmarshal(line, &fields); err != nil {
			return List{}, fault.New(fault.Invalid, "%s is not valid JSON: line %d is no whole object", s.Name(), i+1)
		}
		if s.Format != "" || stixID.Match(line) || fields["Event"]+fields["Attribute"]+fields["response"] != "" {
			objects := bytes.Join(slices.DeleteFunc(lines, isBlank), []byte(",\n"))
			return s.readJSON(ctx, slices.Concat([]byte("["), objects, []byte("]")))
		}
		if fields["type"] == "metadata" { // the last line of the lists of Spamhaus
			whole = restrict(whole, line, s.knownMarkings())
			continue
		}
		r := row{i + 1, make([]string, len(names))}
		r.cells[0] = string(restrict(label.Found{}, line, s.knownMarkings()).TLP)
		for _, name := range slices.Sorted(maps.Keys(fields)) {
			if columns[name] == 0 {
				columns[name], names, r.cells = len(names), append(names, columnName(name)), append(r.cells, "")
			}
			r.cells[columns[name]] = string(fields[name])
		}
		if rows = append(rows, r); len(columns) > maxLineFields {
			return List{}, fault.New(fault.TooLarge, "%s has more than %d fields", s.Name(), maxLineFields)
		}
	}
	if _, err := strconv.Atoi(s.Column); err == nil || s.Column == "" && !slices.ContainsFunc(names, isValueField) {
		return List{}, fault.New(fault.Invalid,
			"%s has no field such as value, cidr or domain: name the field with the values in --column", s.Name())
	}
	return s.readTable(names, rows, whole.TLP)
}

// isValueField reports whether a field has the values of a list. The addresses in a log, such as src_ip, do not count.
func isValueField(name string) bool {
	return slices.Contains(valueColumns, name) ||
		slices.Contains([]string{"cidr", "ip", "domain", "url", "hash", "md5", "sha1", "sha256"}, name)
}
