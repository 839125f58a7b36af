package feed

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/indicator/misp"
	"github.com/auroramesh/auroramesh/internal/sharing/label"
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
	Info      string   `json:"info"`
	Date      mispText `json:"date"`
	Timestamp mispText `json:"timestamp"`
}

type mispObject struct {
	mispMarks
	Attributes []json.RawMessage `json:"Attribute"`
	Deleted    mispText          `json:"deleted"`
}

const maxWaiting = 2 << 20 // bytes

// eventReader reads an event. Its attributes wait for the fields of the event, which can follow them. If they exceed
// maxWaiting, they are read at once, and one without a timestamp does not get the date of the event.
type eventReader struct {
	*jsonStream
	isEvent             bool
	attributes, objects []json.RawMessage
	waiting             int // their bytes
	list                List
}

// readWrapped reads the value of the field Event, and returns it without its attributes and objects.
func (r *eventReader) readWrapped() (json.RawMessage, error) {
	if t, err := r.token(); t == nil {
		return nil, err
	} else if t != json.Delim('{') {
		return nil, r.unexpected("Event")
	}
	r.isEvent = true
	return r.fields(r.readField)
}

// readField is the function for [jsonStream.fields].
func (r *eventReader) readField(name string) (json.RawMessage, error) {
	parts := &r.attributes
	if name == "object" {
		parts = &r.objects
	} else if name != "attribute" {
		return r.raw()
	}
	r.isEvent = true
	return nil, r.elements(name, func(data json.RawMessage) error {
		if *parts, r.waiting = append(*parts, data), r.waiting+len(data); r.waiting > maxWaiting {
			return r.flush(mispEvent{})
		}
		return nil
	})
}

// flush reads the waiting attributes and objects, without the labels of their event.
func (r *eventReader) flush(e mispEvent) error {
	if err := r.addObject(e, mispObject{Attributes: r.attributes}); err != nil {
		return err
	}
	for _, data := range r.objects {
		o := mispObject{mispMarks: mispMarks{data: data}}
		if err := decode(data, r.source.Name(), &o); err != nil {
			return err
		}
		if err := r.addObject(e, o); err != nil {
			return err
		}
	}
	r.attributes, r.objects, r.waiting = nil, nil, 0
	return nil
}

func (r *eventReader) addObject(e mispEvent, o mispObject) error {
	outer := o.addTo(label.Found{}, r.source.knownMarkings())
	for _, data := range o.Attributes {
		a := mispAttribute{mispMarks: mispMarks{data: data}}
		if err := cmp.Or(decode(data, r.source.Name(), &a), r.list.checkGrowth(r.source)); err != nil {
			return err
		}
		if o.Deleted.isSet() {
			a.Deleted = o.Deleted
		}
		r.list.addAttribute(r.source, e, a, outer)
	}
	return nil
}

// addTo adds the values of the event to a list. rest is its JSON without the attributes and objects.
func (r *eventReader) addTo(l *List, rest json.RawMessage) error {
	var file struct {
		mispEvent
		Event *mispEvent `json:"Event"`
	}
	if err := decode(rest, r.source.Name(), &file); err != nil {
		return err
	}
	e := *cmp.Or(file.Event, &file.mispEvent)
	e.data = rest
	if err := r.flush(e); err != nil {
		return err
	}
	if len(r.list.Items) > 0 {
		r.list.restrictAll(r.list.labelOf(e.addTo(label.Found{}, r.source.knownMarkings())))
	}
	reason := shorten(strings.TrimSpace(e.Info))
	for i, item := range r.list.Items {
		r.list.Items[i].Reason = cmp.Or(item.Reason, reason)
	}
	l.addList(r.list)
	return l.checkGrowth(r.source)
}

// withoutToIDs names the attributes that their author has not marked for detection.
const withoutToIDs = "attributes without to_ids (--all-attributes imports them)"

// addAttribute adds an attribute of an event. The labels of its object are in outer.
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
		e.Reason = l.keepReason(s, e.where, strings.TrimSpace(event.Info))
		e.TLP = l.labelOf(a.addTo(a.Object.addTo(outer, markings), markings))
		for _, p := range parts {
			l.addCell(s, e, p.Type, p.Value)
		}
	}
}
