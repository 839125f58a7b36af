// Command processor is a general stream processor, the baseline of the benchmark ingest-processor. It is the engine of
// Redpanda Connect (Benthos) with an input for NATS JetStream and an output for PostgreSQL. Both work like the input
// and output in Redpanda Connect itself: the input acknowledges each message separately, and the output inserts a batch
// with one statement whose values come from a mapping. The command has one argument, the path of the configuration
// file.
package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	_ "github.com/redpanda-data/benthos/v4/public/components/pure"
	"github.com/redpanda-data/benthos/v4/public/service"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "processor:", err)
		os.Exit(1)
	}
}

// run processes messages until it receives SIGINT or SIGTERM.
func run(args []string) error {
	if len(args) != 1 {
		return fmt.Errorf("got %d arguments, want the configuration file", len(args))
	}
	conf, err := os.ReadFile(args[0]) //nolint:gosec // the caller chooses the file
	if err != nil {
		return fmt.Errorf("reading the configuration: %w", err)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := errors.Join(
		service.RegisterInput("nats_jetstream", inputSpec, newInput),
		service.RegisterBatchOutput("sql_insert", outputSpec, newOutput),
	); err != nil {
		return err
	}
	b := service.NewStreamBuilder()
	b.SetLogger(slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError})))
	if err := b.SetYAML(string(conf)); err != nil {
		return fmt.Errorf("reading the configuration: %w", err)
	}
	s, err := b.Build()
	if err != nil {
		return fmt.Errorf("building the stream: %w", err)
	}
	if err := s.Run(ctx); err != nil && ctx.Err() == nil {
		return fmt.Errorf("processing: %w", err)
	}
	return nil
}
