package fn

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
)

// RunnerVariable is set for the programs that `auroramesh functions run` and `auroramesh functions try` start.
const RunnerVariable = "AURORAMESH_FUNCTION_RUNNER"

// ExitPermanent is the exit code with which such a program prevents further attempts. It is EX_DATAERR of sysexits.h.
const ExitPermanent = 65

// serveLines reads one event per line, and writes one result per line. It returns at the end of the input, or with the
// first error.
func serveLines(ctx context.Context, in io.Reader, out io.Writer, h Handler) error {
	lines, handle := bufio.NewReader(in), h.onJSON()
	for {
		event, err := lines.ReadBytes('\n')
		if len(event) == 0 && errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil && !errors.Is(err, io.EOF) {
			return fmt.Errorf("reading an event: %w", err)
		}
		result, err := handle(ctx, event)
		if err != nil {
			return err
		}
		if _, err := out.Write(append(result, '\n')); err != nil {
			return fmt.Errorf("writing a result: %w", err)
		}
	}
}

// IsPermanent reports whether the code of an [Error] says that another attempt would fail too.
func IsPermanent(code int) bool {
	return code/100 == 4 && code != http.StatusRequestTimeout && code != http.StatusTooManyRequests
}

// exitCode returns the exit code of a program whose handler has failed.
func exitCode(err error) int {
	if e, ok := errors.AsType[*Error](err); ok && IsPermanent(e.Code) {
		return ExitPermanent
	}
	return 1
}
