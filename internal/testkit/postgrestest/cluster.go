package postgrestest

import (
	"os/exec"
	"testing"

	"github.com/auroramesh/auroramesh/internal/kit/localpostgres"
	"github.com/auroramesh/auroramesh/internal/testkit/testpostgres"
)

// Cluster is a PostgreSQL cluster for tests that start and kill the server themselves.
type Cluster struct{ localpostgres.Cluster }

// NewCluster creates a cluster and deletes it at the end of the test. If PostgreSQL is not installed, NewCluster skips
// the test or lets it fail, by the same rule as [Start].
func NewCluster(t testing.TB) Cluster {
	t.Helper()
	c, err := localpostgres.NewCluster()
	testpostgres.Check(t, err)
	t.Cleanup(func() {
		if err := c.Remove(); err != nil {
			t.Errorf("removing the cluster: %v", err)
		}
	})
	return Cluster{c}
}

// Server returns the command that runs the server. The caller must start the command. SIGINT stops the server, and
// SIGKILL kills it. Committed data survives a killed server, but not a crash of the machine.
func (c Cluster) Server() *exec.Cmd {
	return c.Cluster.Server("fsync=off", "max_connections=200")
}
