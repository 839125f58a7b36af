package gateway

import (
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// iocInput describes the three accepted forms of IOCs. It replaces [federation.IOCInput] in the OpenAPI document,
// because the fields of that type differ from the JSON that clients send.
type iocInput struct{}

// Schema implements huma.SchemaProvider.
func (iocInput) Schema(huma.Registry) *huma.Schema {
	value := textOf(federation.MaxIOCValue)
	typed := &huma.Schema{
		Type: huma.TypeObject, Required: []string{"type", "value"},
		Properties: map[string]*huma.Schema{
			"type": {Type: huma.TypeString, Enum: enumOf(federation.IOCTypes()), Description: "Type of the IOC"},
			"value": {
				Type: huma.TypeString, MinLength: new(1), MaxLength: new(federation.MaxIOCValue), Description: "Value of the IOC",
			},
		},
	}
	return &huma.Schema{OneOf: []*huma.Schema{
		{
			Title: "a list of strings", Description: "The type of each IOC is inferred from its value.",
			Type: huma.TypeArray, MaxItems: new(federation.MaxIOCs), Items: value,
			Examples: []any{[]string{"203.0.113.7", "evil[.]example"}},
		},
		{
			Title: `a list of {"type","value"}`, Description: "A list may contain both strings and objects.",
			Type: huma.TypeArray, MinItems: new(1), MaxItems: new(federation.MaxIOCs), Items: typed,
			Examples: []any{[]map[string]string{{"type": "ip", "value": "203.0.113.7"}}},
		},
		{
			Title:       "an object from type to a value or a list of values",
			Description: "Common names of types, such as ipv4, sha256 or hostname, are accepted too.",
			Type:        huma.TypeObject,
			AdditionalProperties: &huma.Schema{OneOf: []*huma.Schema{
				value, {Type: huma.TypeArray, Items: value},
			}},
			Examples: []any{map[string]any{"domain": []string{"evil.example"}, "ip": "203.0.113.7"}},
		},
	}}
}

// newRegistry returns the registry for the schemas of this API.
func newRegistry() huma.Registry {
	r := huma.NewMapRegistry("#/components/schemas/", huma.DefaultSchemaNamer)
	r.RegisterTypeAlias(reflect.TypeFor[federation.IOCInput](), reflect.TypeFor[iocInput]())
	return r
}

// schemaOption adds descriptions or limits to a schema, because huma cannot derive them from a Go type.
type schemaOption func(*huma.Schema)

// schemaDocs holds the documentation of the fields of a schema, by field name.
type schemaDocs map[string]schemaOption

func doc(description string, options ...schemaOption) schemaOption {
	return func(s *huma.Schema) {
		s.Description = description
		for _, set := range options {
			set(s)
		}
	}
}

func length(low, high int) schemaOption {
	return func(s *huma.Schema) {
		s.MaxLength = new(high)
		if low > 0 {
			s.MinLength = new(low)
		}
	}
}

func upTo(high float64) schemaOption {
	return func(s *huma.Schema) { s.Minimum, s.Maximum = new(0.0), &high }
}

func atLeast(low float64) schemaOption { return func(s *huma.Schema) { s.Minimum = &low } }

func maxItems(limit int, eachItem ...schemaOption) schemaOption {
	return func(s *huma.Schema) {
		s.MaxItems = new(limit)
		for _, set := range eachItem {
			set(s.Items)
		}
	}
}

func oneOf[T ~string](values []T) schemaOption {
	return func(s *huma.Schema) { s.Enum = enumOf(values) }
}

func pattern(re string) schemaOption { return func(s *huma.Schema) { s.Pattern = re } }

// wholeSchema is the name in [schemaDocs] of the options for the schema itself.
const wholeSchema = ""

// optional makes fields optional that the Go type always writes.
func optional(fields ...string) schemaOption {
	return func(s *huma.Schema) {
		s.Required = slices.DeleteFunc(s.Required, func(name string) bool { return slices.Contains(fields, name) })
	}
}

func anyValue(s *huma.Schema) { s.Type, s.MaxLength = "", nil }

// Patterns of field values.
const (
	siteIDForm    = `^[a-z0-9][a-z0-9-]{0,62}$`
	keyForm       = `^U[A-Z2-7]{55}$`
	techniqueForm = `^T[0-9]{4}(\.[0-9]{3})?$`
)

// describeSchemas adds descriptions and limits to the schemas that huma has derived from Go types.
func describeSchemas(r huma.Registry) {
	docs := map[string]schemaDocs{}
	for _, area := range []map[string]schemaDocs{
		alertDocs(), ingestDocs(), sharingDocs(), meshDocs(), deliveryDocs(), stateDocs(), accessDocs(), drillDocs(),
		queryDocs(), searchDocs(), timelineDocs(), erasureDocs(), caseDocs(),
		indicatorDocs(), reportDocs(), notificationDocs(), muteDocs(), policyDocs(), functionDocs(), resultDocs(),
		sourceDocs(), releaseDocs(),
	} {
		maps.Copy(docs, area)
	}
	for name, schema := range r.Map() {
		if set, ok := docs[name][wholeSchema]; ok {
			set(schema)
		}
		for field, s := range schema.Properties {
			if set, ok := docs[name][field]; ok {
				set(s)
			}
		}
		schema.PrecomputeMessages()
	}
}

// resolveRef returns the schema to which s refers. If s is not a reference, it returns s.
func resolveRef(r huma.Registry, s *huma.Schema) *huma.Schema {
	if s.Ref != "" {
		return r.SchemaFromRef(s.Ref)
	}
	return s
}

func refName(s *huma.Schema) string { return s.Ref[strings.LastIndex(s.Ref, "/")+1:] }

func enumOf[T ~string](values []T) []any {
	enum := make([]any, len(values))
	for i, v := range values {
		enum[i] = string(v)
	}
	return enum
}
