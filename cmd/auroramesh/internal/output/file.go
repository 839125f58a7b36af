package output

import (
	"io"
	"os"

	"github.com/auroramesh/auroramesh/internal/kit/atomicfile"
)

// ReplaceFile writes a file and moves it to path if write succeeds. Otherwise the file at path does not change.
func ReplaceFile(path string, write func(io.Writer) error) error {
	return atomicfile.Replace(path, func(f *os.File) error { return write(f) })
}
