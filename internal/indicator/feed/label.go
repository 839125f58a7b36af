package feed

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/auroramesh/auroramesh/internal/sharing/label"
)

// restrict returns found with the labels at any level of a JSON value, except in the fields that skipped names. They
// count only if they forbid sharing, because they can describe a part of the value. data may be empty.
func restrict(found label.Found, data []byte, m label.Markings, skipped ...string) label.Found {
	if len(data) == 0 {
		return found
	}
	s := labelSearch{dec: json.NewDecoder(bytes.NewReader(data)), markings: m, skipped: skipped}
	s.dec.UseNumber()
	if s.addValue(label.Other) != nil { // the caller has decoded data, so this is only a precaution
		s.TLP = label.Strictest(s.TLP, label.InText(string(data)))
	}
	if !s.TLP.OrDefault().Shareable() {
		found.TLP, found.Unresolved = label.Strictest(found.TLP, s.TLP), cmp.Or(found.Unresolved, s.Unresolved)
	}
	return found
}

// labelSearch collects the labels in JSON. It reads tokens, because a map has only the last of repeated fields.
type labelSearch struct {
	label.Found
	dec      *json.Decoder
	markings label.Markings
	skipped  []string
}

// addValue adds the labels in the next value, which is in a field of the given kind.
func (s *labelSearch) addValue(kind label.Field) error {
	token, err := s.dec.Token()
	switch v := token.(type) {
	case json.Delim:
		for err == nil && s.dec.More() {
			if v == '{' {
				err = s.addField(kind)
			} else {
				err = s.addValue(kind)
			}
		}
		if err == nil {
			_, err = s.dec.Token() // the closing bracket
		}
	case string:
		s.Add(kind, v, s.markings)
	case json.Number:
		number := v.String()
		if f, err := v.Float64(); err == nil {
			number = strconv.FormatFloat(f, 'f', -1, 64)
		}
		if kind == label.Level {
			s.AddNumber(number, s.markings)
		} else {
			s.Add(kind, number, s.markings)
		}
	}
	return err
}

// addField adds the labels in the next field of an object, which is in a field of the given kind.
func (s *labelSearch) addField(kind label.Field) error {
	token, err := s.dec.Token()
	name, ok := token.(string)
	if !ok {
		return err
	}
	if slices.ContainsFunc(s.skipped, func(other string) bool { return strings.EqualFold(name, other) }) {
		return s.dec.Decode(new(json.RawMessage))
	}
	return s.addValue(max(kind, label.FieldOf(name)))
}
