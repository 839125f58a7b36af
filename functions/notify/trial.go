package notify

import (
	"context"
	"fmt"
	"uuid"

	"github.com/auroramesh/auroramesh/internal/admin"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// testTarget sends a test message to a target of the file in force. It changes no counts.
func (n notify) testTarget(ctx context.Context, of admin.Named) (admin.TestResult, error) {
	if n.file.path == "" {
		return admin.TestResult{}, fault.New(fault.NotFound, "this site has no targets: set NOTIFY_FILE")
	}
	file, err := n.file.read()
	if err != nil { // its text can contain a secret URL
		return admin.TestResult{}, fault.New(fault.Conflict, "the file NOTIFY_FILE is not valid: run `auroramesh notify check`")
	}
	t := file.Targets[of.Name]
	if t == nil {
		return admin.TestResult{}, fault.New(fault.NotFound, "there is no target %.100q in the file NOTIFY_FILE", of.Name)
	}
	ctx, cancel := context.WithTimeout(ctx, admin.TestTime)
	defer cancel()
	if err := t.Send(ctx, file.TestMessage(n.bus.Site(), "test_"+uuid.New().String(), n.now()), n.now()); err != nil {
		return admin.TestResult{Text: fmt.Sprintf("The test of %s has failed: %v", t.Name, err)}, nil
	}
	return admin.TestResult{Works: true, Text: t.Name + " accepted the message."}, nil
}
