package feed

import (
	"context"
	"encoding/json"
	"net/url"
	"strings"

	"github.com/auroramesh/auroramesh/internal/label"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/stix"
)

// maxPages limits the number of pages of a TAXII collection, in case that a server never ends the list.
const maxPages = 10_000

// object is an indicator or a marking definition.
type object struct {
	stix.Object
	Labels   []string `json:"labels"`
	Granular []struct {
		Marking string `json:"marking_ref"`
	} `json:"granular_markings"`
	DefinitionType string `json:"definition_type"`
	// Definition and Extensions have another form in other types of objects.
	Definition json.RawMessage `json:"definition"`
	Extensions json.RawMessage `json:"extensions"`
}

// definition returns the marking that the object defines.
func (o object) definition() label.Definition {
	var level struct {
		TLP string `json:"tlp"`
	}
	var extensions map[string]struct {
		TLP string `json:"tlp_2_0"`
	}
	// A field that is missing or has another form contains no level.
	_, _ = json.Unmarshal(o.Definition, &level), json.Unmarshal(o.Extensions, &extensions)
	d := label.Definition{ID: o.ID, Type: o.DefinitionType, Texts: []string{o.Name, level.TLP}}
	for _, e := range extensions {
		d.Texts = append(d.Texts, e.TLP)
	}
	return d
}

// labels returns the labels of an indicator.
func (o object) labels(m label.Markings) (found label.Found) {
	for _, ref := range o.Markings {
		found.AddValue(ref, m)
	}
	for _, part := range o.Granular {
		found.AddValue(part.Marking, m)
	}
	for _, tag := range o.Labels {
		found.AddTag(tag, m)
	}
	return found
}

// readTAXII reads all indicators of a TAXII 2.1 collection.
func (s Source) readTAXII(ctx context.Context) (List, error) {
	base, err := url.Parse(s.Location)
	if err != nil {
		return List{}, fault.New(fault.Invalid, "%s is not a URL", s.name())
	}
	if base.Path = strings.TrimSuffix(base.Path, "/") + "/"; !strings.HasSuffix(base.Path, "/objects/") {
		base.Path += "objects/"
	}
	query := base.Query()
	query.Set("match[type]", "indicator,marking-definition")
	query.Set("limit", "1000")
	var all []object
	for range maxPages {
		base.RawQuery = query.Encode()
		data, err := s.get(ctx, base.String(), "application/taxii+json;version=2.1")
		if err != nil {
			return List{}, err
		}
		var page struct {
			More    bool     `json:"more"`
			Next    string   `json:"next"`
			Objects []object `json:"objects"`
		}
		if err := decode(data, s.name(), &page); err != nil {
			return List{}, err
		}
		all = append(all, page.Objects...)
		if !page.More {
			var list List
			list.addObjects(all, s)
			return list, nil
		}
		if page.Next == "" || page.Next == query.Get("next") {
			return List{}, fault.New(fault.Invalid, "%s announces a further page, but does not say which", s.name())
		}
		query.Set("next", page.Next)
	}
	return List{}, fault.New(fault.TooLarge, "%s has more than %d pages", s.name(), maxPages)
}

// addObjects adds the indicators among STIX objects. The last version of an object counts.
func (l *List) addObjects(all []object, s Source) {
	markings := s.knownMarkings().Clone()
	last := map[string]object{}
	var order []string
	for _, o := range all {
		if o.Type == "marking-definition" {
			markings.Define(o.definition())
		}
		if o.Type != "indicator" {
			continue
		}
		known, ok := last[o.ID]
		if !ok {
			order = append(order, o.ID)
		}
		if !ok || o.Modified.After(known.Modified) {
			last[o.ID] = o
		}
	}
	for _, id := range order {
		o := last[id]
		if o.Revoked || o.ValidUntil != nil && !o.ValidUntil.After(s.Now) {
			l.Skipped++
			continue
		}
		item := Item{Reason: shorten(o.Reason()), TLP: l.labelOf(o.labels(markings))}
		if o.ValidUntil != nil {
			item.Until = *o.ValidUntil
		}
		terms, ok := stix.ParsePattern(o.Pattern)
		if !ok || o.PatternType != "" && o.PatternType != "stix" {
			l.Rejected = append(l.Rejected, Rejected{id, o.Pattern, "a pattern that is more than a list of values"})
			continue
		}
		for _, t := range terms {
			if t.Type == "" {
				l.Rejected = append(l.Rejected, Rejected{id, t.Value, "of a type that alerts do not contain"})
				continue
			}
			l.add(id, string(t.Type), t.Value, item)
		}
	}
}
