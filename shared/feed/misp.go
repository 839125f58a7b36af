package feed

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/google/uuid"
	"golang.org/x/sync/errgroup"

	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// parallelEvents is the number of event files that are read at the same time.
const parallelEvents = 8

type mispTag struct {
	Name string `json:"name"`
}

type mispAttribute struct {
	UUID    string    `json:"uuid"`
	Type    string    `json:"type"`
	Value   string    `json:"value"`
	ToIDs   bool      `json:"to_ids"` // for detection
	Deleted bool      `json:"deleted"`
	Tags    []mispTag `json:"Tag"`
}

type mispEvent struct {
	Info       string          `json:"info"`
	Tags       []mispTag       `json:"Tag"`
	Attributes []mispAttribute `json:"Attribute"`
	Objects    []struct {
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
		list.addEvent(*single.Event)
		return list, nil
	case single.Objects != nil: // a STIX bundle in a file
		list.addObjects(single.Objects, s.Now)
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
		list.addEvent(e)
	}
	return list, nil
}

func (l *List) addEvent(e mispEvent) {
	all := e.Attributes
	for _, o := range e.Objects {
		if !o.Deleted {
			all = append(all, o.Attributes...)
		}
	}
	for _, a := range all {
		if !a.ToIDs || a.Deleted {
			l.Skipped++
			continue
		}
		item := Item{Reason: shorten(strings.TrimSpace(e.Info)), TLP: strictest(append(slices.Clone(e.Tags), a.Tags...))}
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

// strictest returns the most restrictive label among the tags, or an empty label.
func strictest(tags []mispTag) (label federation.TLP) {
	for _, t := range tags {
		name, ok := strings.CutPrefix(strings.ToLower(t.Name), "tlp:")
		if name == "white" {
			name = string(federation.TLPClear)
		}
		if tlp := federation.ParseTLP(name); ok && tlp.Valid() && (label == "" || tlp.Stricter(label)) {
			label = tlp
		}
	}
	return label
}
