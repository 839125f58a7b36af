// Package jsonschema describes Go types as short JSON schemas, for the metadata of endpoints. It uses the generator of
// the OpenAPI document.
package jsonschema

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strconv"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// maxSize is the size in bytes above which a schema omits the fields of nested objects. `nats micro info` prints all
// schemas of a function, and `nats micro ls` receives those of all functions.
const maxSize = 2000

// Generator creates schemas, and keeps the types that it has seen. It is not safe for concurrent use.
type Generator struct {
	registry huma.Registry
}

// anyJSON replaces a type whose JSON has several forms.
type anyJSON struct{}

// Schema implements huma.SchemaProvider.
func (anyJSON) Schema(huma.Registry) *huma.Schema { return &huma.Schema{} }

// New returns a generator.
func New() *Generator {
	numbers := map[reflect.Type]int{} // types of different packages may have the same name
	r := huma.NewMapRegistry("", func(t reflect.Type, _ string) string {
		for t.Kind() == reflect.Pointer {
			t = t.Elem()
		}
		if numbers[t] == 0 {
			numbers[t] = len(numbers) + 1
		}
		return strconv.Itoa(numbers[t]) + " " + huma.DefaultSchemaNamer(t, "")
	})
	r.RegisterTypeAlias(reflect.TypeFor[federation.IOCInput](), reflect.TypeFor[anyJSON]())
	return &Generator{r}
}

// schema contains the keywords that follow from a Go type. The type does not say which fields are required.
type schema struct {
	Title      string             `json:"title,omitempty"`
	Type       any                `json:"type,omitempty"`
	Format     string             `json:"format,omitempty"`
	Items      *schema            `json:"items,omitempty"`
	Properties map[string]*schema `json:"properties,omitempty"`
	Values     *schema            `json:"additionalProperties,omitempty"`
}

// Of returns the schema of a type. If it would be long, the most deeply nested objects have only their title.
func (g *Generator) Of(t reflect.Type) (text string, err error) {
	defer func() {
		if p := recover(); p != nil { // huma panics if it cannot describe a type
			err = fmt.Errorf("describing the type %s: %v", t, p)
		}
	}()
	root := g.registry.Schema(t, true, "")
	for depth := 1; ; depth++ {
		data, err := json.Marshal(g.inline(root, depth))
		if err != nil || depth > 1 && len(data) > maxSize || string(data) == text {
			return text, err
		}
		text = string(data)
	}
}

// inline returns a schema without references. It contains the fields of depth levels of objects.
func (g *Generator) inline(from *huma.Schema, depth int) *schema {
	s := &schema{}
	if from == nil {
		return s
	}
	if from.Ref != "" {
		_, s.Title, _ = strings.Cut(from.Ref, " ")
		from = g.registry.SchemaFromRef(from.Ref)
	}
	switch {
	case from.Nullable:
		s.Type = []string{from.Type, "null"}
	case from.Type != "":
		s.Type = from.Type
	}
	if from.Type == huma.TypeString {
		s.Format = from.Format
	}
	if from.Items != nil {
		s.Items = g.inline(from.Items, depth)
	}
	if values, ok := from.AdditionalProperties.(*huma.Schema); ok {
		s.Values = g.inline(values, depth)
	}
	if depth > 0 {
		s.Properties = map[string]*schema{}
		for name, field := range from.Properties {
			s.Properties[name] = g.inline(field, depth-1)
		}
	}
	return s
}
