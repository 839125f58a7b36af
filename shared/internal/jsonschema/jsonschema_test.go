package jsonschema_test

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/internal/jsonschema"
)

// Site has the name of a type in another package.
type Site struct {
	Since time.Time         `json:"since"`
	Load  map[string]int    `json:"load"`
	Peer  federation.Agents `json:"peer"`
}

type tree struct {
	Children []tree `json:"children"`
}

func TestSchemaDescribesNestedFields(t *testing.T) {
	g := jsonschema.New()
	if _, err := g.Of(reflect.TypeFor[federation.Site]()); err != nil {
		t.Fatal(err)
	}
	got, err := g.Of(reflect.TypeFor[*Site]())
	for _, want := range []string{
		`{"title":"Site","type":"object"`, `"since":{"type":"string","format":"date-time"}`,
		`"load":{"type":"object","additionalProperties":{"type":"integer"}}`,
		`"peer":{"title":"Agents","type":"object","properties":{`,
	} {
		if err != nil || !strings.Contains(got, want) {
			t.Errorf("the schema lacks %s: %s, %v", want, got, err)
		}
	}
}

func TestSchemaOfRecursiveTypeIsShort(t *testing.T) {
	got, err := jsonschema.New().Of(reflect.TypeFor[tree]())
	if err != nil || len(got) > 2000 || !strings.Contains(got, `"items":{"title":"Tree","type":"object"}`) {
		t.Errorf("the schema is %s, %v", got, err)
	}
}
