package localpostgres

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// Running is a running server and its cluster.
type Running struct {
	Cluster
	guard *exec.Cmd
	life  *os.File // write end of the guard script's standard input; the server runs until this file is closed
}

// guard is a shell script that runs the server until the standard input of the script ends. It then stops the server
// and deletes the directory of the cluster. The input ends when the process that started the script ends, for whatever
// reason.
//
// The script sends TERM and then QUIT to the server. QUIT stops a running server immediately. A starting server ignores
// QUIT, because the shell starts background processes that way, but ends on TERM. $1 is the server program, $2 the data
// directory, and $3 the directory of the cluster. The remaining arguments are settings.
const guard = `postgres=$1 data=$2 dir=$3
shift 3
"$postgres" -D "$data" -k "$dir" -c listen_addresses= "$@" >"$dir/log" 2>&1 &
read -r _
kill -TERM $!
kill -QUIT $!
wait $!
cd /
rm -rf "$dir" || true`

// Run creates a cluster and runs its server, with settings such as "fsync=off". [Running.Stop] or the end of this
// process stops the server and deletes its data.
func Run(ctx context.Context, settings ...string) (*Running, error) {
	c, err := NewCluster()
	if err != nil {
		return nil, err
	}
	if err := ctx.Err(); err != nil {
		return nil, errors.Join(err, c.Remove())
	}
	r, err := c.run(settings)
	if err != nil {
		return nil, err
	}
	if err := c.Await(ctx); err != nil {
		log, _ := os.ReadFile(filepath.Join(c.dir, "log"))
		return nil, errors.Join(fmt.Errorf("%w; its log: %s", err, log), r.Stop())
	}
	return r, nil
}

// run starts the server with the guard script.
func (c Cluster) run(settings []string) (*Running, error) {
	input, life, err := os.Pipe()
	if err != nil {
		return nil, errors.Join(err, c.Remove())
	}
	args := []string{"-c", guard, "guard", c.Binary(), c.Data(), c.dir}
	for _, s := range settings {
		args = append(args, "-c", s)
	}
	//nolint:gosec // the PostgreSQL that this machine has
	guarded := exec.Command("/bin/sh", args...)
	guarded.Dir, guarded.SysProcAttr, guarded.Stdin = c.dir, c.SysProcAttr(), input
	if err := guarded.Start(); err != nil {
		return nil, errors.Join(err, input.Close(), life.Close(), c.Remove())
	}
	r := &Running{c, guarded, life}
	if err := input.Close(); err != nil {
		return nil, errors.Join(err, r.Stop())
	}
	return r, nil
}

// Stop stops the server and deletes its data.
func (r *Running) Stop() error {
	if err := r.life.Close(); err != nil {
		return fmt.Errorf("stopping PostgreSQL: %w", err)
	}
	if err := r.guard.Wait(); err != nil {
		return fmt.Errorf("stopping PostgreSQL: %w", err)
	}
	return r.Remove()
}
