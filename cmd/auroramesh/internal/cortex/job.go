package cortex

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// InJobDirectory returns a program that calls p as Cortex does: with a directory for input and result, so that the
// analyzer may print its progress. An analyzer that ignores the directory can use standard input and output.
//
// If command does not end with the program of the definition, it may not accept an argument, and p is returned.
func (d Definition) InJobDirectory(command []string, p Program) Program {
	if filepath.Base(command[len(command)-1]) != filepath.Base(d.Command) {
		return p
	}
	return func(ctx context.Context, input []byte, limit int, args ...string) (out []byte, err error) {
		dir, err := os.MkdirTemp("", "cortex-job-") // only this user can read it, because the input contains keys
		if err != nil {
			return p(ctx, input, limit, args...) // the file system of a container can be read-only
		}
		defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
		err = errors.Join(os.Mkdir(filepath.Join(dir, "input"), 0o700), os.Mkdir(filepath.Join(dir, "output"), 0o700),
			os.WriteFile(filepath.Join(dir, "input", "input.json"), input, 0o600))
		if err != nil {
			return nil, err
		}
		out, exit := p(ctx, input, limit, append(args, dir)...)
		result := filepath.Join(dir, "output", "output.json")
		if info, err := os.Stat(result); errors.Is(err, fs.ErrNotExist) {
			return out, exit
		} else if err == nil && info.Size() > int64(limit) {
			return nil, fmt.Errorf("the result of the analyzer has more than %d KiB", limit>>10)
		}
		out, err = os.ReadFile(result)
		return out, errors.Join(exit, err)
	}
}
