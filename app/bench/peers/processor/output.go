package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/redpanda-data/benthos/v4/public/bloblang"
	"github.com/redpanda-data/benthos/v4/public/service"
)

var outputSpec = service.NewConfigSpec().
	Summary("Inserts a batch into a PostgreSQL table with one statement. A mapping computes the values of each row.").
	Fields(service.NewStringField("dsn"), service.NewStringField("table"), service.NewStringListField("columns"),
		service.NewBloblangField("args_mapping"), service.NewStringField("suffix"), service.NewOutputMaxInFlightField(),
		service.NewBatchPolicyField("batching"), service.NewStringField("prefix").Default(""))

// output inserts rows into a table.
type output struct {
	dsn, table     string
	prefix, suffix string // SQL before and after the INSERT
	columns        []string
	args           *bloblang.Executor
	inFlight       int
	db             *pgxpool.Pool
}

func newOutput(c *service.ParsedConfig, _ *service.Resources) (
	out service.BatchOutput, batching service.BatchPolicy, inFlight int, err error,
) {
	o := &output{}
	for name, value := range map[string]*string{
		"dsn": &o.dsn, "table": &o.table, "prefix": &o.prefix, "suffix": &o.suffix,
	} {
		if *value, err = c.FieldString(name); err != nil {
			return nil, batching, 0, err
		}
	}
	if o.columns, err = c.FieldStringList("columns"); err != nil {
		return nil, batching, 0, err
	}
	if o.args, err = c.FieldBloblang("args_mapping"); err != nil {
		return nil, batching, 0, err
	}
	if batching, err = c.FieldBatchPolicy("batching"); err != nil {
		return nil, batching, 0, err
	}
	o.inFlight, err = c.FieldMaxInFlight()
	return o, batching, o.inFlight, err
}

// Connect opens a pool with one connection for each batch in flight.
func (o *output) Connect(ctx context.Context) error {
	config, err := pgxpool.ParseConfig(o.dsn)
	if err != nil {
		return fmt.Errorf("invalid DSN: %w", err)
	}
	config.MaxConns = int32(o.inFlight)
	o.db, err = pgxpool.NewWithConfig(ctx, config)
	return err
}

// WriteBatch inserts a batch and commits it.
func (o *output) WriteBatch(ctx context.Context, batch service.MessageBatch) error {
	values := make([]any, 0, len(batch)*len(o.columns))
	args := batch.BloblangExecutor(o.args)
	var rows strings.Builder
	for i := range batch {
		msg, err := args.Query(i)
		if err != nil {
			return fmt.Errorf("computing the values of a row: %w", err)
		}
		mapped, err := msg.AsStructured()
		if err != nil {
			return fmt.Errorf("reading the values of a row: %w", err)
		}
		row, ok := mapped.([]any)
		if !ok {
			return fmt.Errorf("the mapping returned %T, want an array of %d values", mapped, len(o.columns))
		}
		if len(row) != len(o.columns) {
			return fmt.Errorf("the mapping returned an array of %d values, want %d", len(row), len(o.columns))
		}
		if i > 0 {
			rows.WriteByte(',')
		}
		rows.WriteByte('(')
		for j, value := range row {
			if j > 0 {
				rows.WriteByte(',')
			}
			values = append(values, value)
			rows.WriteByte('$')
			rows.WriteString(strconv.Itoa(len(values)))
		}
		rows.WriteByte(')')
	}
	insert := o.prefix + " INSERT INTO " + o.table + " (" + strings.Join(o.columns, ", ") + ") VALUES "
	_, err := o.db.Exec(ctx, insert+rows.String()+" "+o.suffix, values...)
	return err
}

// Close closes the connections.
func (o *output) Close(context.Context) error {
	if o.db != nil {
		o.db.Close()
	}
	return nil
}
