package sqldb

import (
	"encoding/json"
	"fmt"
	"strconv"
	"time"

	bundialect "github.com/uptrace/bun/dialect"
	"github.com/uptrace/bun/schema"
)

// Timestamp is a time with microseconds: timestamptz in PostgreSQL, and in SQLite the microseconds since 1970 as an
// integer, which sorts like the time. The zero time is stored as NULL.
type Timestamp struct{ time.Time }

// Stamp converts t to the precision and time zone of the database.
func Stamp(t time.Time) Timestamp { return Timestamp{t.UTC().Truncate(time.Microsecond)} }

// StampOf is like [Stamp], but returns NULL for nil.
func StampOf(t *time.Time) Timestamp {
	if t == nil {
		return Timestamp{}
	}
	return Stamp(*t)
}

// Pointer returns a pointer to the time, or nil for NULL.
func (t Timestamp) Pointer() *time.Time {
	if t.IsZero() {
		return nil
	}
	return &t.Time
}

// AppendQuery implements [schema.QueryAppender].
func (t Timestamp) AppendQuery(gen schema.QueryGen, b []byte) ([]byte, error) {
	switch {
	case t.IsZero():
		return append(b, "NULL"...), nil
	case gen.Dialect().Name() == bundialect.SQLite:
		return strconv.AppendInt(b, t.UnixMicro(), 10), nil
	}
	return gen.Dialect().AppendTime(b, t.Time), nil
}

// Text implements [Texter].
func (t Timestamp) Text() (sql, text string, null bool, err error) {
	if t.IsZero() {
		return "timestamptz", "", true, nil
	}
	return "timestamptz", t.UTC().Format("2006-01-02 15:04:05.999999-07"), false, nil
}

// Scan implements [database/sql.Scanner].
func (t *Timestamp) Scan(src any) error {
	switch src := src.(type) {
	case nil:
		*t = Timestamp{}
	case int64:
		*t = Timestamp{time.UnixMicro(src).UTC()}
	case time.Time:
		*t = Stamp(src)
	default:
		return fmt.Errorf("cannot scan %T into a time", src)
	}
	return nil
}

// Document is a value that is stored as a JSON object. The zero value is stored as the empty object.
type Document[T any] struct{ V T }

// AppendQuery implements [schema.QueryAppender]; see [List.AppendQuery].
func (d Document[T]) AppendQuery(gen schema.QueryGen, b []byte) ([]byte, error) {
	data, err := json.Marshal(d.V)
	if err != nil {
		return nil, err
	}
	return gen.Dialect().AppendString(b, string(data)), nil
}

// Text implements [Texter].
func (d Document[T]) Text() (sql, text string, null bool, err error) {
	data, err := json.Marshal(d.V)
	return "text", string(data), false, err
}

// Scan implements [database/sql.Scanner].
func (d *Document[T]) Scan(src any) error {
	*d = Document[T]{}
	switch src := src.(type) {
	case []byte:
		return json.Unmarshal(src, &d.V)
	case string:
		return json.Unmarshal([]byte(src), &d.V)
	}
	return fmt.Errorf("cannot scan %T into a document", src)
}

// List is stored as a JSON array. A nil list is stored as the empty array.
type List[T any] []T

// AppendQuery implements [schema.QueryAppender]. It writes the JSON as a string, because bun's own encoding changes
// the sequence `\u0000` and so corrupts values that contain it.
func (l List[T]) AppendQuery(gen schema.QueryGen, b []byte) ([]byte, error) {
	if l == nil {
		l = List[T]{}
	}
	data, err := json.Marshal([]T(l))
	if err != nil {
		return nil, err
	}
	return gen.Dialect().AppendString(b, string(data)), nil
}

// Text implements [Texter].
func (l List[T]) Text() (sql, text string, null bool, err error) {
	if l == nil {
		l = List[T]{}
	}
	data, err := json.Marshal([]T(l))
	return "jsonb", string(data), false, err
}

// Scan implements [database/sql.Scanner].
func (l *List[T]) Scan(src any) error {
	var data []byte
	switch src := src.(type) {
	case []byte:
		data = src
	case string:
		data = []byte(src)
	default:
		return fmt.Errorf("cannot scan %T into a list", src)
	}
	*l = List[T]{}
	if string(data) == "[]" { // the common case
		return nil
	}
	return json.Unmarshal(data, (*[]T)(l))
}
