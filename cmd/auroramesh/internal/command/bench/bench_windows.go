package bench

import "errors"

// Command replaces "auroramesh bench", which needs the processes of a Unix system.
type Command struct {
	Arguments []string `arg:"" optional:"" passthrough:""`
}

// WorkerCommand replaces "auroramesh bench-part".
type WorkerCommand struct{ Command }

// Run returns an error.
func (Command) Run() error { return errors.New("bench does not run on Windows: use Linux or macOS") }
