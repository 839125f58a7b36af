package federation

import (
	"bytes"
	"encoding/json"
)

// Marshal returns the JSON of v in UTF-8 without the escapes for HTML. encoding/json writes six bytes for each <, > and
// &, so that an alert with a web page in its raw log would exceed the maximum payload of a NATS message.
func Marshal(v any) ([]byte, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		return nil, err
	}
	return bytes.TrimSuffix(b.Bytes(), []byte("\n")), nil
}
