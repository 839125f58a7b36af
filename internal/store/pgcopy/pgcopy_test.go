package pgcopy

import (
	"reflect"
	"testing"

	"github.com/jackc/pgx/v5/pgtype"
)

func TestBulkCopyRejectsValueThatDoesNotFitColumn(t *testing.T) {
	row := struct {
		Large int64
		Other float64
	}{Large: 1 << 31}
	v := reflect.ValueOf(&row).Elem()
	for name, c := range map[string]struct {
		oid uint32
		v   reflect.Value
	}{
		"too large": {pgtype.Int4OID, v.Field(0)}, "a number for a text column": {pgtype.TextOID, v.Field(0)},
		"another type": {pgtype.Float8OID, v.Field(1)},
	} {
		if b, err := appendCopied(nil, c.oid, c.v); err == nil {
			t.Errorf("%s: copied as % x", name, b)
		}
	}
}
