// Package pgcopy writes many rows to PostgreSQL with COPY. It owns no table.
package pgcopy

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"reflect"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/uptrace/bun"
	"github.com/uptrace/bun/schema"

	"github.com/auroramesh/auroramesh/internal/store/sqldb"
)

// All writes rows to their table with COPY, in their order and on the connection of a transaction. It supports only
// PostgreSQL and takes a third of the time of [sqldb.InsertAll]. If the key of a row exists, the transaction fails.
//
// All encodes the rows itself, because pgx.Conn.CopyFrom needs about 20 % more processor time per alert.
func All[R any](ctx context.Context, conn bun.Conn, rows []R) error {
	if len(rows) == 0 {
		return nil
	}
	table := conn.Dialect().Tables().Get(reflect.TypeFor[R]())
	c := copying[R]{rows: rows, made: []byte(copyHeader)}
	var names []string
	for _, f := range table.Fields {
		if !f.AutoIncrement {
			names, c.fields = append(names, string(f.SQLName)), append(c.fields, f)
		}
	}
	columns := strings.Join(names, ", ")
	return conn.Raw(func(driver any) error {
		pg, ok := driver.(*stdlib.Conn)
		if !ok {
			return fmt.Errorf("COPY needs a PostgreSQL connection, got %T", driver)
		}
		// The description contains the types of the columns. It is cached per connection.
		query := fmt.Sprintf("SELECT %s FROM %s", columns, table.SQLName)
		described, err := pg.Conn().Prepare(ctx, query, query)
		if err != nil {
			return err
		}
		c.types = described.Fields
		_, err = pg.Conn().PgConn().CopyFrom(ctx, &c, fmt.Sprintf("COPY %s (%s) FROM STDIN BINARY", table.SQLName, columns))
		return err
	})
}

// Header and trailer of the binary COPY format.
const (
	copyHeader  = "PGCOPY\n\xff\r\n\x00" + "\x00\x00\x00\x00" + "\x00\x00\x00\x00" // no flags, no header extension
	copyTrailer = "\xff\xff"
)

// copying is an [io.Reader] that encodes rows in the binary COPY format while they are read.
type copying[R any] struct {
	rows   []R // rows that are not encoded yet
	fields []*schema.Field
	types  []pgconn.FieldDescription // column types of the fields
	made   []byte                    // encoded bytes that are not read yet
}

// Read implements [io.Reader].
func (c *copying[R]) Read(p []byte) (int, error) {
	for len(c.made) < len(p) && len(c.rows) > 0 {
		c.made = binary.BigEndian.AppendUint16(c.made, uint16(len(c.fields)))
		row := reflect.ValueOf(&c.rows[0]).Elem()
		for i, f := range c.fields {
			var err error
			if c.made, err = appendCopied(c.made, c.types[i].DataTypeOID, f.Value(row)); err != nil {
				return 0, fmt.Errorf("column %s: %w", f.Name, err)
			}
		}
		if c.rows = c.rows[1:]; len(c.rows) == 0 {
			c.made = append(c.made, copyTrailer...)
		}
	}
	if len(c.made) == 0 {
		return 0, io.EOF
	}
	n := copy(p, c.made)
	c.made = append(c.made[:0], c.made[n:]...)
	return n, nil
}

// year2000 is the time from which PostgreSQL counts timestamps, in microseconds since 1970.
const year2000 = 946_684_800_000_000

// appendCopied appends a value in the binary format of its column type, preceded by its length.
func appendCopied(b []byte, oid uint32, v reflect.Value) ([]byte, error) {
	const null = math.MaxUint32 // in place of the length
	if v.Kind() == reflect.Pointer {
		if v.IsNil() {
			return binary.BigEndian.AppendUint32(b, null), nil
		}
		v = v.Elem()
	}
	begin := len(b)
	b = binary.BigEndian.AppendUint32(b, null)
	switch {
	case v.Kind() == reflect.String:
		b = append(b, v.String()...)
	case v.CanInt() && oid == pgtype.Int8OID:
		b = binary.BigEndian.AppendUint64(b, uint64(v.Int()))
	case v.CanInt() && oid == pgtype.Int4OID && v.Int() == int64(int32(v.Int())):
		b = binary.BigEndian.AppendUint32(b, uint32(v.Int()))
	default:
		switch v := v.Addr().Interface().(type) {
		case *sqldb.Timestamp:
			if v.IsZero() {
				return b, nil
			}
			b = binary.BigEndian.AppendUint64(b, uint64(v.UnixMicro()-year2000))
		case sqldb.Texter:
			_, text, _, err := v.Text()
			if err != nil {
				return nil, err
			}
			if oid == pgtype.JSONBOID {
				b = append(b, 1) // version of the format
			}
			b = append(b, text...)
		default:
			return nil, fmt.Errorf("cannot copy %T to a column of type %d", v, oid)
		}
	}
	binary.BigEndian.PutUint32(b[begin:], uint32(len(b)-begin-4))
	return b, nil
}
