// Package runner starts a program for the events of an own function. It limits the time and the output of the program.
package runner

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/fn"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// pipeDelay is the time for which the output of a program may stay open after the program has ended.
const pipeDelay = 3 * time.Second

// Program is a command line that can be started several times at once.
type Program struct {
	// Dir is the working directory. If it is empty, it is that of this process.
	Dir string
	// Secrets become variables of the program. Their values are hidden in errors and in the log.
	Secrets Secrets
	// BeforeStart can prevent the start of a process with an error. It may be nil.
	BeforeStart func() error

	path string
	args []string
	env  []string
	log  *slog.Logger
}

// New returns the program for a command line. The lines of its standard error go to log.
func New(command []string, log *slog.Logger) (*Program, error) {
	path, err := exec.LookPath(command[0])
	if err != nil {
		return nil, fault.New(fault.Invalid, "invalid command %q (%v): use an executable file such as ./owner.py, or an "+
			"interpreter such as python3 owner.py", command[0], errors.Unwrap(err))
	}
	env := append(withoutSettings(os.Environ()), fn.RunnerVariable+"=1")
	return &Program{path: path, args: command[1:], env: env, log: log}, nil
}

// Files returns the path of the program, and those of its arguments that are files, such as a script.
func (p *Program) Files() []string {
	files := []string{p.path}
	for _, arg := range p.args {
		if !filepath.IsAbs(arg) {
			arg = filepath.Join(p.Dir, arg)
		}
		if info, err := os.Stat(arg); err == nil && info.Mode().IsRegular() {
			files = append(files, arg)
		}
	}
	return files
}

// withoutSettings removes the variables of auroramesh, because they contain API keys and passwords of the site.
func withoutSettings(environ []string) []string {
	own := map[string]bool{"AURORA_API": true, "PGPASSWORD": true}
	for _, v := range settings.Variables() {
		own[v.Name], own[v.Name+settings.FileSuffix] = true, true
	}
	return slices.DeleteFunc(environ, func(pair string) bool {
		name, _, _ := strings.Cut(pair, "=")
		return own[name] || strings.HasPrefix(name, "AURORAMESH_")
	})
}

// command returns a command that is killed together with its children when ctx ends.
func (p *Program) command(ctx context.Context, stderr *errorLog) *exec.Cmd {
	cmd := exec.CommandContext(ctx, p.path, p.args...) //nolint:gosec // the operator names the program
	cmd.Dir, cmd.Stderr, cmd.WaitDelay = p.Dir, stderr, pipeDelay
	cmd.Env = slices.Concat(p.env, p.Secrets.variables)
	if p.BeforeStart != nil && cmd.Err == nil {
		cmd.Err = p.BeforeStart()
	}
	startInGroup(cmd)
	cmd.Cancel = func() error { return killGroup(cmd.Process) }
	return cmd
}

// wait waits for a command, and kills the processes that it has left behind.
func (p *Program) wait(cmd *exec.Cmd) error {
	err := cmd.Wait()
	if err := killGroup(cmd.Process); err != nil && !errors.Is(err, os.ErrProcessDone) {
		p.log.Warn("failed to end the children of the program", "error", err)
	}
	return err
}

// Handle starts the program with an event on its standard input, and returns its standard output.
func (p *Program) Handle(ctx context.Context, event []byte) ([]byte, error) {
	out, tail, err := p.run(ctx, event, federation.MaxResultBytes)
	if err == nil {
		err = checkResult(out, p.Secrets)
	}
	if err != nil {
		return nil, withTail(err, tail)
	}
	return out, nil
}

// Output starts the program with an input and further arguments, and returns at most limit bytes of its standard
// output, also after an error.
func (p *Program) Output(ctx context.Context, input []byte, limit int, args ...string) ([]byte, error) {
	once := *p
	once.args = slices.Concat(p.args, args)
	out, tail, err := once.run(ctx, input, limit)
	return out, withTail(err, tail)
}

func (p *Program) run(ctx context.Context, input []byte, limit int) (out []byte, tail string, err error) {
	running, kill := context.WithCancel(ctx)
	defer kill()
	stdout, stderr := &boundedBuffer{limit: limit, onFull: kill}, &errorLog{log: p.log, secrets: p.Secrets}
	cmd := p.command(running, stderr)
	cmd.Stdin, cmd.Stdout = bytes.NewReader(asLine(input)), stdout
	if err := cmd.Start(); err != nil && ctx.Err() != nil {
		return nil, "", killed(ctx, "")
	} else if err != nil {
		return nil, "", notStarted(err)
	}
	err = p.wait(cmd)
	switch {
	case stdout.isFull:
		err = tooLarge(limit)
	case err != nil && ctx.Err() != nil:
		err = killed(ctx, "")
	case err != nil:
		err = failed(err)
	}
	return stdout.data, stderr.finish(), err
}

// asLine returns JSON as one line with a line end. JSON contains line ends only between its tokens.
func asLine(data []byte) []byte {
	return append(bytes.ReplaceAll(data, []byte("\n"), []byte(" ")), '\n')
}

// checkResult returns an error unless the output is empty or one JSON object. The site checks its content.
func checkResult(out []byte, secrets Secrets) error {
	if out = bytes.TrimSpace(out); len(out) == 0 || out[0] == '{' && json.Valid(out) {
		return checkSecretResult(out, secrets)
	}
	return &fn.Error{Code: http.StatusUnprocessableEntity, Message: fmt.Sprintf(
		"invalid output %.100q: print one JSON object or nothing, and other text to standard error",
		secrets.hide(string(out)))}
}

// checkSecretResult returns an error if a result contains a secret and is not valid. The error of the site would quote
// the secret.
func checkSecretResult(out []byte, secrets Secrets) error {
	if secrets.longest() == 0 {
		return nil
	}
	hidden := secrets.hide(string(out))
	if hidden == string(out) || federation.CheckResult(out) == nil {
		return nil
	}
	reason := "a value with a secret is not valid"
	if err := federation.CheckResult([]byte(hidden)); err != nil {
		reason = err.Error()
	}
	return &fn.Error{Code: http.StatusUnprocessableEntity, Message: reason}
}

// notStarted returns the error for a program that cannot be started.
func notStarted(err error) error {
	if e, ok := errors.AsType[*fs.PathError](err); ok && e.Op == "fork/exec" && errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("starting the program: %w: check that the interpreter in its first line is installed", err)
	}
	return fmt.Errorf("starting the program: %w", err)
}

func tooLarge(limit int) error {
	return &fn.Error{Code: http.StatusRequestEntityTooLarge,
		Message: fmt.Sprintf("the program printed more than %d KiB and was killed", limit>>10)}
}

// killed returns the error for a program that was killed because ctx has ended.
func killed(ctx context.Context, hint string) error {
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return &fn.Error{Code: http.StatusGatewayTimeout,
			Message: "the program gave no result within the time limit and was killed" + hint}
	}
	return ctx.Err()
}

// failed returns the error for a program that has ended with an error.
func failed(err error) error {
	if errors.Is(err, exec.ErrWaitDelay) {
		return errors.New("the program has ended, but one of its children kept the output open")
	}
	code := http.StatusInternalServerError
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == fn.ExitPermanent {
		code = http.StatusUnprocessableEntity
	}
	return &fn.Error{Code: code, Message: "the program has failed with " + err.Error()}
}

// withTail adds the end of the standard error to an error, which may be nil.
func withTail(err error, tail string) error {
	if err == nil || tail == "" {
		return err
	}
	return fmt.Errorf("%w; standard error: %s", err, tail)
}
