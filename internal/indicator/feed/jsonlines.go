package feed

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"strconv"

	"github.com/auroramesh/auroramesh/internal/sharing/label"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// maxLineFields is the highest number of different fields in JSON Lines.
const maxLineFields = 100

// isJSONTable reports whether a text begins with one object per line, and these are neither STIX nor MISP.
func isJSONTable(head []byte) bool {
	first, rest, _ := bytes.Cut(bytes.TrimSpace(head), newline)
	var fields map[string]mispText
	return bytes.HasPrefix(first, []byte("{")) && bytes.HasPrefix(bytes.TrimSpace(rest), []byte("{")) &&
		json.Unmarshal(first, &fields) == nil && !stixID.Match(head) &&
		fields["Event"]+fields["Attribute"]+fields["response"] == ""
}

// readJSONLines reads one object per line as the rows of a table.
func (s Source) readJSONLines(c *content) (List, error) {
	t := s.newTable()
	names := []string{"tlp"} // for the labels at any level of a line
	columns := map[string]int{}
	err := c.eachBlock(func(lines []byte, first int) ([]byte, error) {
		var rows []row
		for i, line := range bytes.Split(lines, newline) {
			if len(bytes.TrimSpace(line)) == 0 {
				continue
			}
			var fields map[string]mispText
			if err := json.Unmarshal(line, &fields); err != nil {
				return nil, fault.New(fault.Invalid, "%s is not valid JSON: line %d is no whole object", s.Name(), first+i)
			}
			tlp := restrict(label.Found{}, line, s.knownMarkings()).TLP
			if fields["type"] == "metadata" { // the last line of the lists of Spamhaus
				t.tlp = label.Strictest(t.tlp, tlp)
				continue
			}
			r := row{first + i, make([]string, len(names))}
			r.cells[0] = string(tlp)
			for _, name := range slices.Sorted(maps.Keys(fields)) {
				if columns[name] == 0 {
					columns[name], names, r.cells = len(names), append(names, columnName(name)), append(r.cells, "")
				}
				r.cells[columns[name]] = string(fields[name])
			}
			if rows = append(rows, r); len(columns) > maxLineFields {
				return nil, s.exceeds(maxLineFields, "fields")
			}
		}
		if _, err := strconv.Atoi(s.Column); err == nil || s.Column == "" && !slices.ContainsFunc(names, isValueField) {
			return nil, fault.New(fault.Invalid,
				"%s has no field such as value, cidr or domain: name the field with the values in --column", s.Name())
		}
		return nil, t.add(names, rows)
	})
	return t.finish(), err
}

// isValueField reports whether a field has the values of a list. The addresses in a log, such as src_ip, do not count.
func isValueField(name string) bool {
	return slices.Contains(valueColumns, name) ||
		slices.Contains([]string{"cidr", "ip", "domain", "url", "hash", "md5", "sha1", "sha256"}, name)
}
