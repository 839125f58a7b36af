package postgrestest

import (
	"context"
	"errors"
	"os/exec"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/auroramesh/auroramesh/internal/testkit/plaintest"
)

func TestCommittedDataSurvivesKilledServer(t *testing.T) {
	c := NewCluster(t)
	var running *exec.Cmd
	var ended chan error
	begin := func() {
		running, ended = c.Server(), make(chan error, 1)
		running.Stderr = t.Output()
		if err := running.Start(); err != nil {
			t.Fatal(err)
		}
		go func(cmd *exec.Cmd, ended chan<- error) { ended <- cmd.Wait() }(running, ended)
	}
	start := func() {
		begin()
		plaintest.Eventually(t, "the server answers", func() bool {
			select {
			case <-ended: // what is left of one that was killed still holds the data
				begin()
			default:
			}
			return execute(t.Context(), c.DSN(), "SELECT 1") == nil
		})
	}
	kill := func() {
		if err := running.Process.Kill(); err != nil {
			t.Fatal(err)
		}
		var exit *exec.ExitError
		if err := <-ended; !errors.As(err, &exit) {
			t.Fatalf("it ended with %v", err)
		}
	}
	start()
	if err := execute(t.Context(), c.DSN(), "CREATE TABLE kept (a int)"); err != nil {
		t.Fatal(err)
	}
	kill()
	if err := execute(t.Context(), c.DSN(), "SELECT 1"); err == nil {
		t.Error("a server that was killed answers")
	}
	start()
	if err := execute(t.Context(), c.DSN(), "SELECT a FROM kept"); err != nil {
		t.Error(err)
	}
	kill()
}

func execute(ctx context.Context, dsn, sql string) error {
	conn, err := pgx.Connect(ctx, dsn)
	if err != nil {
		return err
	}
	_, err = conn.Exec(ctx, sql)
	return errors.Join(err, conn.Close(ctx))
}
