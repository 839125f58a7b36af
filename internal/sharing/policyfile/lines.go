package policyfile

import (
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/auroramesh/auroramesh/internal/kit/yamldoc"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// withLines adds the line in policy.yaml to each invalid field of an error.
func withLines(err error, data []byte) error {
	if err == nil {
		return nil
	}
	var document yaml.Node
	if yaml.Unmarshal(data, &document) != nil {
		return err
	}
	lines := map[string]int{}
	addLines(lines, "", document.Content[0])
	var wrong fault.Fields
	for _, f := range fault.Of(err).Fields {
		if n := lineOf(lines, f.Name); n > 0 {
			f.Allowed += " (line " + strconv.Itoa(n) + ")"
		}
		wrong = append(wrong, f)
	}
	return yamldoc.Invalid(wrong, rulesFile+" is not valid")
}

// maxPath is the length in bytes above which [fault.Fields.Add] has shortened the path of a field.
const maxPath = 400

// addLines adds the line of each field by its path, for example "severity[1].set".
func addLines(lines map[string]int, path string, node *yaml.Node) {
	if len(path) > maxPath {
		return
	}
	switch node.Kind {
	case yaml.MappingNode:
		for i := 0; i+1 < len(node.Content); i += 2 {
			field := strings.TrimPrefix(path+"."+node.Content[i].Value, ".")
			lines[field] = node.Content[i].Line
			addLines(lines, field, node.Content[i+1])
		}
	case yaml.SequenceNode:
		for i, item := range node.Content {
			field := path + "[" + strconv.Itoa(i) + "]"
			lines[field] = item.Line
			addLines(lines, field, item)
		}
	}
}

// lineOf returns the line of a field. If the field is missing, it returns the line of the object that lacks it, or 0.
func lineOf(lines map[string]int, path string) int {
	for path != "" {
		if n := lines[path]; n > 0 {
			return n
		}
		path = path[:max(strings.LastIndexAny(path, ".["), 0)]
	}
	return 0
}
