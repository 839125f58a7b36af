package feed

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/auroramesh/auroramesh/shared/fault"
)

// jsonStream reads the long lists in JSON element by element.
type jsonStream struct {
	*content
	dec  *json.Decoder
	size int64 // bytes that dec has got
}

func newJSONStream(c *content) *jsonStream {
	j := &jsonStream{content: c}
	j.dec = json.NewDecoder(j)
	return j
}

// Read gives the content to the decoder, which holds a whole value in memory.
func (j *jsonStream) Read(p []byte) (int, error) {
	if j.size-j.dec.InputOffset() > maxPart {
		return 0, j.source.exceeds(maxPart, "bytes in one value of JSON")
	}
	n, err := j.content.Read(p)
	j.size += int64(n)
	return n, err
}

// explain adds the line to an error of syntax.
func (j *jsonStream) explain(err error) error {
	_, isSyntax := errors.AsType[*json.SyntaxError](err)
	line := j.line()
	switch {
	case isSyntax:
		unread, _ := io.ReadAll(j.dec.Buffered()) // it is in memory
		line -= bytes.Count(unread, newline)
		inValue := json.NewDecoder(bytes.NewReader(unread)).Decode(new(json.RawMessage))
		if wrong, ok := errors.AsType[*json.SyntaxError](inValue); ok {
			line += lineAt(unread, int(wrong.Offset)-1) - 1
		}
	case j.hasEnded && (errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)):
		err = errors.New("unexpected end of JSON input")
	default:
		return err
	}
	return fault.New(fault.Invalid, "%s is not valid JSON: line %d: %v", j.source.Name(), line, err)
}

func (j *jsonStream) token() (json.Token, error) {
	t, err := j.dec.Token()
	if err != nil {
		return nil, j.explain(err)
	}
	return t, nil
}

func (j *jsonStream) raw() (data json.RawMessage, err error) {
	if err := j.dec.Decode(&data); err != nil {
		return nil, j.explain(err)
	}
	return data, nil
}

func (j *jsonStream) unexpected(field string) error {
	return fault.New(fault.Invalid, "%s is neither MISP nor STIX: %s has an unexpected type", j.source.Name(), field)
}

// untilEnd calls read until the present list or object ends.
func (j *jsonStream) untilEnd(read func() error) error {
	for j.dec.More() {
		if err := read(); err != nil {
			return err
		}
	}
	_, err := j.token()
	return err
}

// elements calls read with each element of the next value, which is a list or null.
func (j *jsonStream) elements(field string, read func(json.RawMessage) error) error {
	if t, err := j.token(); t == nil {
		return err
	} else if t != json.Delim('[') {
		return j.unexpected(field)
	}
	return j.untilEnd(func() error {
		data, err := j.raw()
		if err != nil {
			return err
		}
		return read(data)
	})
}

// fields reads an object after its opening brace. read gets each name in lower case, and reads the value.
// The result is an object with the values that it returns.
func (j *jsonStream) fields(read func(name string) (json.RawMessage, error)) (json.RawMessage, error) {
	rest := []byte("{")
	err := j.untilEnd(func() error {
		t, err := j.token()
		name, isName := t.(string)
		if !isName {
			return err
		}
		value, err := read(strings.ToLower(name))
		if value == nil || err != nil {
			return err
		}
		quoted, err := json.Marshal(name)
		if rest = fmt.Appendf(rest, "%s:%s,", quoted, value); len(rest) > maxRest {
			return j.source.exceeds(maxRest, "bytes in one object of JSON")
		}
		return err
	})
	return append(bytes.TrimSuffix(rest, []byte(",")), '}'), err
}

// checkEnd returns an error unless the content has ended.
func (j *jsonStream) checkEnd() error {
	switch _, err := j.dec.Token(); {
	case err == nil:
		return fault.New(fault.Invalid, "%s is not valid JSON: text follows its end", j.source.Name())
	case j.hasEnded && errors.Is(err, io.EOF):
		return nil
	default:
		return j.explain(err)
	}
}
