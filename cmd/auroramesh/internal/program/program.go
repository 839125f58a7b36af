// Package program gives a command its standard streams and the version of the program.
package program

import (
	"fmt"
	"io"
)

// Env contains the standard streams and the version of the program. A command gets it as a parameter of Run.
type Env struct {
	In       io.Reader
	Out, Err io.Writer
	Version  string
}

// Printf writes formatted text to standard output.
func (e *Env) Printf(format string, args ...any) error {
	_, err := fmt.Fprintf(e.Out, format, args...)
	return err
}

// Println writes a line to standard output.
func (e *Env) Println(args ...any) error {
	_, err := fmt.Fprintln(e.Out, args...)
	return err
}
