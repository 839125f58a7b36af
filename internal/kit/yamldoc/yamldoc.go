// Package yamldoc parses YAML files within fixed limits. With aliases, a small file can stand for a huge one, so the
// limits apply to the content with all aliases written out. docs/reference/limits.md lists them.
package yamldoc

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"

	"github.com/auroramesh/auroramesh/internal/kit/textfile"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// Limits of a file.
const (
	MaxSize   = 256 << 10 // bytes of the file, and of its names and values
	MaxErrors = 20        // invalid fields in one error
	maxNodes  = 20_000    // names, values, lists and objects; a policy with the most rules has about 12,000
	maxDepth  = 16        // lists and objects inside each other
)

// The parser can hold all tokens between two brackets at once, which takes hundreds of bytes per token. So the
// characters that are tokens by themselves are counted before it starts.
const (
	signs    = ",:?[{"
	maxSigns = 30_000
)

func countSigns(data []byte) (n int) {
	for _, sign := range []byte(signs) {
		n += bytes.Count(data, []byte{sign})
	}
	return n
}

// Parse returns the top node of the first document of a file. The parameter name stands for the file in errors. The
// error is an Invalid fault if the file is empty, is no YAML or exceeds a limit.
func Parse(r io.Reader, name string) (*yaml.Node, error) {
	data, err := io.ReadAll(io.LimitReader(r, MaxSize+1))
	if err != nil {
		return nil, fault.New(fault.Invalid, "%s cannot be read: %s", name, err)
	}
	if len(data) > MaxSize {
		return nil, fault.New(fault.Invalid, "%s is too large: use at most %d bytes", name, MaxSize)
	}
	if data, err = textfile.Decode(data); err != nil {
		return nil, fault.New(fault.Invalid, "%s cannot be read: %s", name, err)
	}
	if countSigns(data) > maxSigns {
		return nil, fault.New(fault.Invalid, "%s has too many of the characters %s: use at most %d", name, signs, maxSigns)
	}
	var document yaml.Node
	if err := yaml.NewDecoder(bytes.NewReader(data)).Decode(&document); errors.Is(err, io.EOF) {
		return nil, fault.New(fault.Invalid, "%s is empty", name)
	} else if err != nil {
		return nil, fault.New(fault.Invalid, "%s is not YAML: %s%s", name, strings.TrimPrefix(err.Error(), "yaml: "),
			likelyCause(data))
	}
	top := document.Content[0]
	if err := new(size).add(top, 1); err != nil {
		return nil, fault.New(fault.Invalid, "%s %s; an alias (*name) counts as all that it repeats", name, err)
	}
	return top, nil
}

// likelyCause names the first invisible character that YAML may not allow, or returns an empty string.
func likelyCause(data []byte) string {
	for i, line := range strings.Split(string(data), "\n") {
		switch {
		case !utf8.ValidString(line):
			return fmt.Sprintf("; line %d has another encoding: save the file as UTF-8", i+1)
		case strings.HasPrefix(strings.TrimLeft(line, " "), "\t"):
			return fmt.Sprintf("; line %d is indented with a tab: use spaces", i+1)
		case strings.HasPrefix(strings.TrimLeft(line, " "), "\u00A0"), strings.Contains(line, ":\u00A0"):
			return fmt.Sprintf("; line %d has a no-break space: use a space", i+1)
		}
	}
	return ""
}

// CheckSingle returns an Invalid fault if a file contains a second document, because [Parse] reads only the first one.
// Call it after Parse, which checks the limits.
func CheckSingle(data []byte, name string) error {
	decoder := yaml.NewDecoder(bytes.NewReader(data))
	var document yaml.Node
	if err := decoder.Decode(&document); err != nil {
		return nil //nolint:nilerr // Parse reports it
	}
	err := decoder.Decode(&document)
	if errors.Is(err, io.EOF) || err == nil && document.Content[0].ShortTag() == "!!null" {
		return nil
	}
	return fault.New(fault.Invalid, "%s has more than one document: delete each line that contains only ---", name)
}

// size is the size of the nodes that were visited.
type size struct{ nodes, bytes int }

// add adds a node at the given depth with its content. It stops at the first limit, so an alias may contain itself.
func (s *size) add(node *yaml.Node, depth int) error {
	if node.Kind == yaml.AliasNode {
		node = node.Alias
	}
	s.nodes++
	s.bytes += len(node.Value)
	switch {
	case s.nodes > maxNodes:
		return fmt.Errorf("has too many names and values: use at most %d", maxNodes)
	case s.bytes > MaxSize:
		return fmt.Errorf("has too much text: use at most %d bytes", MaxSize)
	case depth > maxDepth && node.Kind != yaml.ScalarNode:
		return fmt.Errorf("is nested too deeply in line %d: use at most %d levels", node.Line, maxDepth)
	}
	for _, inner := range node.Content {
		if err := s.add(inner, depth+1); err != nil {
			return err
		}
	}
	return nil
}

// Invalid returns an Invalid fault with the first [MaxErrors] invalid fields of a file, or nil if there are none.
func Invalid(wrong fault.Fields, message string) error {
	if len(wrong) > MaxErrors {
		return wrong[:MaxErrors].Err(fmt.Sprintf("%s (only the first %d errors are listed)", message, MaxErrors))
	}
	return wrong.Err(message)
}
