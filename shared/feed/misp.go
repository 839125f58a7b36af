package feed

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/google/uuid"
	"golang.org/x/sync/errgroup"

	"github.com/auroramesh/auroramesh/internal/label"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// parallelEvents is the number of event files that are read at the same time.
const parallelEvents = 8

type mispTag struct {
	Name string `json:"name"`
}

// mispMarks contains the fields with which an event, an object or an attribute limits its receivers.
type mispMarks struct {
	Tags         []mispTag       `json:"Tag"`
	Distribution json.RawMessage `json:"distribution"` // a number, usually in quotes
}

// addTo returns found with the labels of m.
func (m mispMarks) addTo(found label.Found, markings label.Markings) label.Found {
	for _, t := range m.Tags {
		found.AddTag(t.Name, markings)
	}
	found.AddDistribution(strings.Trim(string(m.Distribution), `"`))
	return found
}

type mispAttribute struct {
	mispMarks
	UUID    string `json:"uuid"`
	Type    string `json:"type"`
	Value   string `json:"value"`
	ToIDs   bool   `json:"to_ids"` // for detection
	Deleted bool   `json:"deleted"`
}

type mispEvent struct {
	mispMarks
	Info       string          `json:"info"`
	Attributes []mispAttribute `json:"Attribute"`
	Objects    []struct {
		mispMarks
		Attributes []mispAttribute `json:"Attribute"`
		Deleted    bool            `json:"deleted"`
	} `json:"Object"`
}

// readMISP reads the manifest of a MISP feed with all its events, or a single event.
func (s Source) readMISP(ctx context.Context, data []byte) (List, error) {
	var single struct {
		Event   *mispEvent `json:"Event"`
		Objects []object   `json:"objects"`
	}
	if err := decode(data, s.name(), &single); err != nil {
		return List{}, err
	}
	var list List
	switch {
	case single.Event != nil:
		list.addEvent(*single.Event, s.knownMarkings())
		return list, nil
	case single.Objects != nil: // a STIX bundle in a file
		list.addObjects(single.Objects, s)
		return list, nil
	}
	manifest := map[string]struct{}{}
	if err := decode(data, s.name(), &manifest); err != nil {
		return List{}, err
	}
	ids := slices.Sorted(maps.Keys(manifest))
	events := make([]mispEvent, len(ids))
	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(parallelEvents)
	for i, id := range ids {
		if uuid.Validate(id) != nil {
			return List{}, fault.New(fault.Invalid, "%s is no manifest of a MISP feed: %q is not the UUID of an event", s.name(),
				id)
		}
		group.Go(func() error {
			data, err := s.open(groupCtx, s.beside(id+".json"))
			if err != nil {
				return fmt.Errorf("event %s: %w", id, err)
			}
			var file struct {
				Event *mispEvent `json:"Event"`
			}
			if err := decode(data, id+".json", &file); err != nil {
				return err
			}
			if file.Event == nil {
				return fault.New(fault.Invalid, "%s.json contains no event", id)
			}
			events[i] = *file.Event
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return List{}, err
	}
	for _, e := range events {
		list.addEvent(e, s.knownMarkings())
	}
	return list, nil
}

func (l *List) addEvent(e mispEvent, markings label.Markings) {
	event := e.addTo(label.Found{}, markings)
	l.addAttributes(e.Attributes, e.Info, event, markings)
	for _, o := range e.Objects {
		if !o.Deleted {
			l.addAttributes(o.Attributes, e.Info, o.addTo(event, markings), markings)
		}
	}
}

// addAttributes adds the attributes of an event or object, whose labels are in outer.
func (l *List) addAttributes(all []mispAttribute, reason string, outer label.Found, markings label.Markings) {
	for _, a := range all {
		if !a.ToIDs || a.Deleted {
			l.Skipped++
			continue
		}
		item := Item{Reason: shorten(strings.TrimSpace(reason)), TLP: l.labelOf(a.addTo(outer, markings))}
		types, values := partsOf(a)
		if len(types) == 0 {
			l.Rejected = append(l.Rejected, Rejected{
				"attribute " + a.UUID, a.Value, "of the type " + a.Type + ", which alerts do not contain",
			})
		}
		for i := range types {
			l.add("attribute "+a.UUID, types[i], values[i], item)
		}
	}
}

// mispTypes maps the types of MISP to those of indicators. In a type with several parts, such as filename|md5, an empty
// type stands for a part that is no indicator.
var mispTypes = map[string][]string{
	"ip-src": {"ip"}, "ip-dst": {"ip"}, "ip-src|port": {"ip", ""}, "ip-dst|port": {"ip", ""},
	"domain": {"domain"}, "hostname": {"domain"}, "hostname|port": {"domain", ""}, "domain|ip": {"domain", "ip"},
	"url": {"url"}, "uri": {"url"}, "link": {"url"},
	"md5": {"hash_md5"}, "sha1": {"hash_sha1"}, "sha256": {"hash_sha256"},
	"filename|md5": {"", "hash_md5"}, "filename|sha1": {"", "hash_sha1"}, "filename|sha256": {"", "hash_sha256"},
	"malware-sample":       {"", "hash_md5"},
	"x509-fingerprint-md5": {"hash_md5"}, "x509-fingerprint-sha1": {"hash_sha1"},
	"x509-fingerprint-sha256": {"hash_sha256"},
	"email":                   {"email"}, "email-src": {"email"}, "email-dst": {"email"}, "email-reply-to": {"email"},
	"filename": {"file_path"}, "mutex": {"mutex"}, "regkey": {"registry_key"}, "regkey|value": {"registry_key", ""},
	"user-agent": {"user_agent"}, "vulnerability": {"cve"},
}

// partsOf returns the indicators in an attribute.
func partsOf(a mispAttribute) (types, values []string) {
	parts := []string{a.Value}
	known := mispTypes[a.Type]
	if len(known) > 1 {
		parts = strings.SplitN(a.Value, "|", len(known))
	}
	for i, kind := range known {
		if kind != "" && i < len(parts) {
			types, values = append(types, kind), append(values, parts[i])
		}
	}
	return types, values
}
