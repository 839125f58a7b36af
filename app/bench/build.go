package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

const thisPackage = "github.com/auroramesh/auroramesh/app/bench"

// baselineModule has the third-party programs that serve as baselines. It is a separate module, so that the mesh does
// not depend on them.
const baselineModule = thisPackage + "/peers"

const buildTimeout = 15 * time.Minute

// buildProgram builds a program of [baselineModule] on the first call and returns its path. It needs the go command,
// and the current directory must be in a clone of the repository. Otherwise, the error is of type [missing].
func (b *testbed) buildProgram(ctx context.Context, name string) (path string, err error) {
	if path := b.programs[name]; path != "" {
		return path, nil
	}
	if _, err := exec.LookPath("go"); err != nil {
		return "", missing("building " + name + " needs the go command: install Go, and run the benchmark in the sources")
	}
	out, err := exec.CommandContext(ctx, "go", "list", "-f", "{{.Dir}}", thisPackage).Output()
	if err != nil {
		return "", missing("building " + name + " needs the sources: run the benchmark in a clone of the repository")
	}
	if b.programsDir == "" {
		if b.programsDir, err = os.MkdirTemp("", "auroramesh-bench-"); err != nil {
			return "", fmt.Errorf("creating a directory: %w", err)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, buildTimeout)
	defer cancel()
	path = filepath.Join(b.programsDir, name)
	build := exec.CommandContext(ctx, "go", "build", "-o", path, baselineModule+"/"+name) //nolint:gosec // a constant name
	build.Dir = filepath.Join(strings.TrimSpace(string(out)), "peers")
	b.Progress("building " + name + " ...")
	if output, err := build.CombinedOutput(); err != nil {
		if ctx.Err() != nil {
			return "", errors.Join(context.Cause(ctx), err)
		}
		lines := strings.Split(strings.TrimSpace(string(output)), "\n")
		return "", missing(fmt.Sprintf("building %s: %v: %s; to see all errors, run: cd %s && go build ./%s",
			name, err, lines[len(lines)-1], build.Dir, name))
	}
	if b.programs == nil {
		b.programs = map[string]string{}
	}
	b.programs[name] = path
	return path, nil
}
