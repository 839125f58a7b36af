package feed

import (
	"context"
	"encoding/json"

	"github.com/auroramesh/auroramesh/shared/fault"
)

// maxWrappers limits the nesting of lists and responses around an event.
const maxWrappers = 4

// document reads JSON with STIX objects or any form of MISP: one value, a list of them, or one per line.
type document struct {
	*jsonStream
	stix *stixReader
	list List // of the events

	bundles, objects, events, others int             // numbers of these parts
	rest                             json.RawMessage // the last bundle without its objects, or the last other part
}

func (s Source) readDocument(c *content) (*document, error) {
	d := &document{jsonStream: newJSONStream(c), stix: s.newSTIXReader()}
	for hasMore := true; hasMore; hasMore = d.dec.More() {
		if err := d.readValue(0); err != nil {
			return nil, err
		}
	}
	return d, d.checkEnd()
}

func (s Source) readJSON(ctx context.Context, c *content) (List, error) {
	switch d, err := s.readDocument(c); {
	case err != nil:
		return List{}, err
	case d.bundles > 0 && d.parts() > 1:
		return List{}, fault.New(fault.Invalid, "%s contains %d bundles: import each as a list of its own", s.Name(),
			d.parts())
	case d.bundles+d.objects == d.parts() && d.parts() > 0:
		return d.stix.finish(d.rest)
	case s.Format == "stix":
		return List{}, fault.New(fault.Invalid, "%s contains no STIX objects", s.Name())
	case d.hasOnlyEvents():
		return d.list, nil
	case d.parts() == 1 && d.rest != nil:
		return s.readManifest(ctx, d.rest)
	}
	return List{}, s.unknownJSON()
}

func (s Source) unknownJSON() error {
	return fault.New(fault.Invalid,
		"%s is JSON, but contains no MISP event, no manifest of a MISP feed and no STIX objects; "+
			"convert other JSON to one value or one object per line", s.Name())
}

func (d *document) parts() int { return d.bundles + d.objects + d.events + d.others }

func (d *document) hasOnlyEvents() bool { return d.events > 0 && d.events == d.parts() }

// readValue reads the next value, which is inside depth lists and responses.
func (d *document) readValue(depth int) error {
	if d.objects > 0 { // the first one has decided the format
		data, err := d.raw()
		if err != nil {
			return err
		}
		return d.stix.add(data)
	}
	switch t, err := d.token(); {
	case err != nil:
		return err
	case depth > maxWrappers || d.others > 0:
		return d.source.unknownJSON()
	case t == json.Delim('['):
		return d.untilEnd(func() error { return d.readValue(depth + 1) })
	case t == json.Delim('{'):
		return d.readObject(depth)
	}
	return fault.New(fault.Invalid, "%s is neither MISP nor STIX: save its values with one per line", d.source.Name())
}

func (d *document) readObject(depth int) error {
	var isBundle, isResponse bool
	event := eventReader{jsonStream: d.jsonStream}
	rest, err := d.fields(func(name string) (json.RawMessage, error) {
		switch name {
		case "objects":
			isBundle = true
			return nil, d.elements(name, d.stix.add)
		case "response":
			isResponse = true
			return nil, d.readValue(depth + 1)
		case "event":
			return event.readWrapped()
		}
		return event.readField(name)
	})
	if err != nil {
		return err
	}
	var head struct{ Type, More json.RawMessage }
	switch err := decode(rest, d.source.Name(), &head); {
	case err != nil:
		return err
	case string(head.More) == "true":
		return fault.New(fault.Invalid, "%s is only one page of a collection: use its URL with --format taxii",
			d.source.Name())
	case isBundle:
		d.bundles, d.rest = d.bundles+1, rest
	case head.Type != nil && stixID.Match(rest):
		d.objects++
		return d.stix.add(rest)
	case event.isEvent:
		d.events++
		return event.addTo(&d.list, rest)
	case !isResponse:
		if d.others++; depth == 0 {
			d.rest = rest
		}
	}
	return nil
}
