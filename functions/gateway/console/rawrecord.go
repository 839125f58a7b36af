package console

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/source/sensor"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Limits of the table of a raw log.
const (
	maxRecordFields = 1000
	maxFieldName    = 200 // characters
	// Shorter values would match most alerts, and longer ones none.
	minSearchedValue, maxSearchedValue = 3, 200 // bytes
)

// rawRecord is the raw log of an alert with its fields. A text of an unknown format has no fields.
type rawRecord struct {
	ID      string // of its element; it changes with the text, so that an update of the page replaces the table
	Text    string
	Fields  []recordField
	Omitted int // number of further fields

	searched string // the texts of the alert that a search covers, in lower case
}

// recordField is a value of a record. Name is its path, such as "dns.answers[0].rdata".
type recordField struct{ Name, Value string }

// Href returns the path of the queue with the alerts that contain the value of a field, or "" if a search for it is of
// no use. A search does not read raw logs, so it would not even find this alert by a value that is only there.
func (r rawRecord) Href(f recordField) string {
	if len(f.Value) < minSearchedValue || len(f.Value) > maxSearchedValue || strings.ContainsFunc(f.Value, invisible) ||
		strings.Contains(f.Value, "\n") || strings.TrimSpace(f.Value) == "" ||
		!strings.Contains(r.searched, strings.ToLower(f.Value)) {
		return ""
	}
	return queueRequest{}.href(query.Is(query.Word, f.Value))
}

// recordOf returns the table of a raw log of an alert.
func recordOf(a federation.Alert, text string) rawRecord {
	texts := slices.Concat([]string{a.Title, a.Description}, a.AffectedAssets, a.MitreTechniques)
	for _, i := range a.IOCs {
		texts = append(texts, i.Value)
	}
	r := newRawRecord(text)
	r.searched = strings.ToLower(strings.Join(texts, "\n"))
	return r
}

// newRawRecord returns the fields of a raw log in their order. It omits nulls and empty values.
func newRawRecord(text string) rawRecord {
	r := rawRecord{ID: fmt.Sprintf("record-%.8x", sha256.Sum256([]byte(text))), Text: text}
	values := json.NewDecoder(bytes.NewReader(sensor.RecordJSON(text)))
	values.UseNumber() // IDs have more digits than a float64
	if err := r.add(values, ""); err != nil {
		r.Fields, r.Omitted = nil, 0 // the page shows the text
	}
	return r
}

// add adds the next value of the decoder, or the values inside it.
func (r *rawRecord) add(values *json.Decoder, name string) error {
	token, err := values.Token()
	if err != nil || token == nil || token == "" {
		return err
	}
	opening, isNested := token.(json.Delim)
	if !isNested {
		if len(r.Fields) == maxRecordFields {
			r.Omitted++
		} else {
			r.Fields = append(r.Fields, recordField{strings.TrimPrefix(name, "."), fmt.Sprint(token)})
		}
		return nil
	}
	for i := 0; values.More(); i++ {
		step := "[" + strconv.Itoa(i) + "]"
		if opening == '{' {
			key, err := values.Token()
			if err != nil {
				return err
			}
			step = fmt.Sprint(".", key)
		}
		if err := r.add(values, shorten(maxFieldName, name+step)); err != nil {
			return err
		}
	}
	_, err = values.Token() // the closing bracket
	return err
}
