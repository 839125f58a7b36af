package postgrestest

import (
	"syscall"
	"testing"
)

// Own is the former name of [NewCluster].
//
// Deprecated: use [NewCluster].
func Own(t testing.TB) Cluster {
	t.Helper()
	return NewCluster(t)
}

// Process is the former name of SysProcAttr.
//
// Deprecated: use SysProcAttr.
func (c Cluster) Process() *syscall.SysProcAttr { return c.SysProcAttr() }
