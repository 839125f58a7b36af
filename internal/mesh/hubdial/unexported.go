package hubdial

import (
	"fmt"
	"reflect"

	"github.com/nats-io/nats-server/v2/server"
)

// unexported returns the address of a field that nats-server does not export.
func unexported[S any](of *S, name string, as reflect.Type) (reflect.Value, error) {
	field := reflect.ValueOf(of).Elem().FieldByName(name)
	if !field.IsValid() || !as.AssignableTo(field.Type()) {
		return field, fmt.Errorf("nats-server %s has no field %s of the type %s", server.VERSION, name, as)
	}
	return reflect.NewAt(field.Type(), field.Addr().UnsafePointer()), nil
}

// setUnexported sets an option that nats-server does not export.
func setUnexported[T any](opts *server.LeafNodeOpts, name string, to T) error {
	field, err := unexported(opts, name, reflect.TypeFor[T]())
	if err == nil {
		field.Elem().Set(reflect.ValueOf(to))
	}
	return err
}

// serverField returns the address of a field of a server that has exactly the type T.
func serverField[T any](srv *server.Server, name string) (*T, error) {
	field, err := unexported(srv, name, reflect.TypeFor[T]())
	if err != nil {
		return nil, err
	}
	if p, ok := reflect.TypeAssert[*T](field); ok {
		return p, nil
	}
	return nil, fmt.Errorf("nats-server %s has the type %s for the field %s", server.VERSION, field.Type().Elem(), name)
}
