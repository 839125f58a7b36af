package feed

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/rules/label"
	"github.com/auroramesh/auroramesh/shared/internal/misp"
)

// mispText is a string, a number or a boolean. The versions of MISP differ in which of them they write.
type mispText string

// UnmarshalJSON implements [json.Unmarshaler].
func (t *mispText) UnmarshalJSON(data []byte) error {
	if data[0] == '"' || data[0] == 'n' {
		return json.Unmarshal(data, (*string)(t))
	}
	*t = mispText(data)
	return nil
}

func (t mispText) isSet() bool { return misp.IsSet(string(t)) }

func (t mispText) time() time.Time { return timeOf(string(t)) }

type mispTag struct {
	Name string `json:"name"`
}

// mispMarks contains the fields with which an event, an object or an attribute limits its receivers.
type mispMarks struct {
	Tags         []mispTag       `json:"Tag"`
	Distribution json.RawMessage `json:"distribution"` // a number, usually in quotes
	// The index of events and some searches have the tags in these lists.
	EventTags     []struct{ Tag mispTag } `json:"EventTag"`
	AttributeTags []struct{ Tag mispTag } `json:"AttributeTag"`

	data json.RawMessage // the whole event, object or attribute
}

// addTo returns found with the labels of m. Its attributes and objects, and related events, have labels of their own.
func (m mispMarks) addTo(found label.Found, markings label.Markings) label.Found {
	for _, t := range m.Tags {
		found.AddTag(t.Name, markings)
	}
	for _, t := range slices.Concat(m.EventTags, m.AttributeTags) {
		found.AddTag(t.Tag.Name, markings)
	}
	found.AddDistribution(strings.Trim(string(m.Distribution), `"`))
	return restrict(found, m.data, markings, "Attribute", "Object", "RelatedAttribute", "RelatedEvent")
}

type mispAttribute struct {
	mispMarks
	UUID      string     `json:"uuid"`
	Type      string     `json:"type"`
	Value     mispText   `json:"value"`
	ToIDs     mispText   `json:"to_ids"` // for detection
	Deleted   mispText   `json:"deleted"`
	Timestamp mispText   `json:"timestamp"`
	LastSeen  mispText   `json:"last_seen"`
	Event     *mispEvent `json:"Event"`  // in the result of a search for attributes
	Object    mispMarks  `json:"Object"` // in the same result
}

type mispEvent struct {
	mispMarks
	Info       string          `json:"info"`
	Date       mispText        `json:"date"`
	Timestamp  mispText        `json:"timestamp"`
	Attributes []mispAttribute `json:"Attribute"`
	Objects    []struct {
		mispMarks
		Attributes []mispAttribute `json:"Attribute"`
		Deleted    mispText        `json:"deleted"`
	} `json:"Object"`
}

// mispParts contains the JSON of the parts of an event or an object.
type mispParts struct {
	Attributes []json.RawMessage `json:"Attribute"`
	Objects    []json.RawMessage `json:"Object"`
	Event      *mispParts        `json:"Event"`
}

// keepData gives each attribute its JSON from data, from which it was decoded. It returns the JSON of the objects.
func keepData(attributes []mispAttribute, data []byte) []json.RawMessage {
	var parts mispParts
	_ = json.Unmarshal(data, &parts) // the fields that were decoded before have the right types
	if parts.Event != nil && parts.Attributes == nil {
		parts = *parts.Event
	}
	for i := range min(len(attributes), len(parts.Attributes)) {
		attributes[i].data = parts.Attributes[i]
	}
	return parts.Objects
}

// withData returns the event with the JSON from which it and its parts were decoded.
func (e mispEvent) withData(data []byte) mispEvent {
	e.data = data
	objects := keepData(e.Attributes, data)
	for i := range min(len(e.Objects), len(objects)) {
		e.Objects[i].data = objects[i]
		keepData(e.Objects[i].Attributes, objects[i])
	}
	return e
}

// maxWrappers limits the nesting of lists and responses around an event.
const maxWrappers = 4

// mispEvents returns the events in a document: one event, a list of them, or the response to a search. It returns none
// for another document.
func mispEvents(data []byte, name string, depth int) (events []mispEvent, err error) {
	var inner []json.RawMessage
	if bytes.HasPrefix(bytes.TrimSpace(data), []byte("[")) {
		if err := decode(data, name, &inner); err != nil {
			return nil, err
		}
	} else {
		var file struct {
			mispEvent
			Event    *mispEvent      `json:"Event"`
			Response json.RawMessage `json:"response"`
		}
		switch err := decode(data, name, &file); {
		case err != nil:
			return nil, err
		case file.Event != nil:
			return []mispEvent{file.Event.withData(data)}, nil
		case file.Attributes != nil || file.Objects != nil:
			return []mispEvent{file.withData(data)}, nil
		case file.Response != nil:
			inner = append(inner, file.Response)
		}
	}
	for _, part := range inner {
		var some []mispEvent
		if depth < maxWrappers {
			some, err = mispEvents(part, name, depth+1)
		}
		if len(some) == 0 {
			return nil, err
		}
		events = append(events, some...)
	}
	return events, nil
}

// readMISP reads a document with events, or the manifest of a feed with all its events.
func (s Source) readMISP(ctx context.Context, data []byte) (List, error) {
	events, err := mispEvents(data, s.Name(), 0)
	if err == nil && len(events) == 0 {
		return s.readManifest(ctx, data)
	}
	return s.listOf(events), err
}

func (s Source) listOf(events []mispEvent) (list List) {
	for _, e := range events {
		list.addEvent(s, e)
	}
	return list
}

func (l *List) addEvent(s Source, e mispEvent) {
	event := e.addTo(label.Found{}, s.knownMarkings())
	for _, a := range e.Attributes {
		l.addAttribute(s, e, a, event)
	}
	for _, o := range e.Objects {
		outer := o.addTo(event, s.knownMarkings())
		for _, a := range o.Attributes {
			if o.Deleted.isSet() {
				a.Deleted = o.Deleted
			}
			l.addAttribute(s, e, a, outer)
		}
	}
}

// withoutToIDs names the attributes that their author has not marked for detection.
const withoutToIDs = "attributes without to_ids (--all-attributes imports them)"

// addAttribute adds an attribute of an event. The labels of the event and of the object are in outer.
func (l *List) addAttribute(s Source, event mispEvent, a mispAttribute, outer label.Found) {
	markings := s.knownMarkings()
	if a.Event != nil {
		event, outer = *a.Event, a.Event.addTo(outer, markings)
	}
	e := entry{
		where:   "attribute " + a.UUID,
		changed: cmp.Or(a.LastSeen.time(), a.Timestamp.time(), event.Date.time(), event.Timestamp.time()),
	}
	attribute := misp.Attribute{Type: a.Type, Value: string(a.Value), ToIDs: string(a.ToIDs), Deleted: string(a.Deleted)}
	switch use, parts := attribute.Read(); {
	case use == misp.Deleted:
		l.skipEnded(e.where, "deleted attributes")
	case use == misp.Description:
		l.skip(e.where, "comments, links and other attributes that describe an event")
	case use == misp.Context && !s.AllAttributes:
		l.skip(e.where, withoutToIDs)
	case len(parts) == 0:
		l.reject(e.where, string(a.Value), "of the type "+a.Type+", which alerts do not contain")
	default:
		e.Reason = shorten(strings.TrimSpace(event.Info))
		e.TLP = l.labelOf(a.addTo(a.Object.addTo(outer, markings), markings))
		for _, p := range parts {
			l.addCell(s, e, p.Type, p.Value)
		}
	}
}
