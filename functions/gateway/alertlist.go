package gateway

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// settleTime is the age from which a change is in the list of changed alerts. A transaction that began earlier may
// still add a change with an earlier time.
const settleTime = 10 * time.Second

func (g *gateway) registerAlertList(api huma.API) {
	op := operation(http.MethodGet, alertsPath, "list-alerts", tagAlerts, "List alerts",
		"Returns the alerts of this site and of its peers, in the order of sort. The source of an alert from a peer is "+
			"federation:<site>. To read the next page, send next as after, without skip. If alerts are too large for one "+
			"response, their raw logs, long descriptions, and last IOCs and assets are missing; a request for one alert "+
			"returns all of it.\n\nThe parameter query replaces the other filters. With it, total counts all matches from "+
			"the start of the page on.\n\nA search (q, ioc, origin, since, until) and several filters examine a limited number of "+
			"alerts per request, so a page may be short or empty and still have a next one.\n\nTo poll for changes, send "+
			"updated_since with the time of your last request, and then always the next of the previous response. It lists "+
			"new and changed alerts, the oldest change first, 10 s after the change.")
	op.Parameters = slices.Concat(pageParams(), []*huma.Param{queryParam()}, alertFilterParams(),
		alertSearchParams(), alertFormParams())
	huma.Register(api, op, func(ctx context.Context, in *params) (*answer[encoded[ask.List[federation.Alert]]], error) {
		after, err := federation.ParseCursor("after", in.text("after"))
		if err != nil {
			return nil, err
		}
		changed, err := parseChanged(in.text("updated_since"))
		if err != nil {
			return nil, err
		}
		f := ask.AlertFilter{
			Page: in.page(), Source: in.text("source"), After: after,
			Text: in.text("q"), IOC: in.text("ioc"), Origin: in.text("origin"), Since: in.time("since"), Until: in.time("until"),
			Changed: changed, Sort: federation.AlertOrder(in.text("sort")),
		}
		if fields := in.text("fields"); fields != "" {
			f.Fields = strings.Split(fields, ",")
		}
		if in.text("query") != "" {
			list, err := g.listMatching(ctx, in, f)
			if err != nil {
				return nil, err
			}
			return reply(encodeAlerts(list, f.Fields))
		}
		if !changed.IsZero() {
			f.Settled = g.now().Add(-settleTime)
		}
		f = f.WithValues(in.text("severity"), in.text("status"), in.text("tlp"))
		if err := f.Validate(); err != nil {
			return nil, err
		}
		list, err := call(ctx, g, ask.ListAlerts, f)
		if err != nil {
			return nil, err
		}
		return reply(encodeAlerts(list, f.Fields))
	})
}

// encodeAlerts returns a list of alerts as JSON. If fields are given, each alert has only these.
func encodeAlerts(list ask.List[federation.Alert], fields []string) (encoded[ask.List[federation.Alert]], error) {
	items := make([]any, len(list.Items)) // an empty list becomes [] in JSON, not null
	for i, a := range list.Items {
		items[i] = a
		if len(fields) == 0 {
			continue
		}
		data, err := federation.Marshal(a)
		if err != nil {
			return encoded[ask.List[federation.Alert]]{}, fmt.Errorf("encoding the alert %s: %w", a.ID, err)
		}
		var some map[string]json.RawMessage
		if err := json.Unmarshal(data, &some); err != nil {
			return encoded[ask.List[federation.Alert]]{}, fmt.Errorf("selecting fields of the alert %s: %w", a.ID, err)
		}
		maps.DeleteFunc(some, func(name string, _ json.RawMessage) bool { return !slices.Contains(fields, name) })
		items[i] = some
	}
	data, err := federation.Marshal(ask.List[any]{Items: items, Total: list.Total, More: list.More, Skip: list.Skip,
		Limit: list.Limit, LookedTo: list.LookedTo, Next: list.Next, SearchedTo: list.SearchedTo, Indexing: list.Indexing})
	return encoded[ask.List[federation.Alert]]{data}, err
}

// parseChanged parses the value of updated_since: a time, or the next position of an earlier response.
func parseChanged(value string) (federation.Cursor, error) {
	if at, err := time.Parse(time.RFC3339Nano, value); err == nil {
		return federation.Cursor{At: at.UTC(), ID: "0"}, nil // before the ID of every alert
	}
	c, err := federation.ParseCursor("updated_since", value)
	if err != nil {
		var wrong fault.Fields
		wrong.Add("updated_since", value, "a time such as 2026-01-31T12:00:00Z, or the value of next in an earlier response")
		return federation.Cursor{}, wrong.Err("invalid parameters")
	}
	return c, nil
}

// listOf returns the schema of a parameter with several values.
func listOf(item *huma.Schema) *huma.Schema { return &huma.Schema{Type: huma.TypeArray, Items: item} }

// alertFilterParams returns the parameters that filter alerts.
func alertFilterParams() []*huma.Param {
	return []*huma.Param{
		{
			Name: "severity", In: "query", Description: "Return only alerts with one of these severities, separated by commas",
			Explode: ptr(false),
			Schema:  listOf(&huma.Schema{Type: huma.TypeString, Enum: enumOf(federation.Severities()), Format: severityFormat}),
		},
		{
			Name: "status", In: "query", Description: "Return only alerts with one of these statuses, separated by " +
				"commas. The value open selects the alerts that this site has not closed or muted. A single " +
				"status such as new also selects muted alerts. With open or several values, continue with after, not with skip",
			Explode: ptr(false),
			Schema: listOf(&huma.Schema{
				Type: huma.TypeString, Enum: append(enumOf(federation.AlertStatuses()), string(federation.WorkOpen)),
			}),
		},
		{
			Name: "tlp", In: "query",
			Description: "Return only alerts with one of these TLP labels, separated by commas. Case and a leading TLP: are ignored",
			Explode:     ptr(false),
			Schema:      listOf(&huma.Schema{Type: huma.TypeString, Enum: enumOf(federation.TLPs()), Format: tlpFormat}),
		},
		{
			Name: "source", In: "query", Description: "Return only alerts of exactly this source, e.g. federation:site-b",
			Schema: &huma.Schema{Type: huma.TypeString, MinLength: ptr(1), MaxLength: ptr(federation.MaxSource)},
		},
		{
			Name: "after", In: "query",
			Description: "Continue a list: the next of the previous response. With skip, new alerts can cause repeated " +
				"or omitted ones",
			Schema: &huma.Schema{Type: huma.TypeString, MinLength: ptr(1)},
		},
	}
}

// alertFormParams returns the parameters that select the order and the fields of alerts.
func alertFormParams() []*huma.Param {
	return []*huma.Param{
		{
			Name: "sort", In: "query",
			Description: "Order of the list: newest or oldest alert, highest severity or latest change " +
				"first. With a value other than newest, continue with after, not with skip. Within a severity, the " +
				"newest alert is first. With updated, you can miss an alert that changes while you read",
			Schema: &huma.Schema{
				Type: huma.TypeString, Enum: enumOf(federation.AlertOrders()), Default: string(federation.NewestFirst),
			},
		},
		{
			Name: "fields", In: "query",
			Description: "Return only these fields of each alert, separated by commas, also if the " +
				"schema requires others. A page has a maximum size in bytes, so more alerts fit without raw_log",
			Explode: ptr(false), Schema: listOf(&huma.Schema{Type: huma.TypeString, Enum: enumOf(federation.AlertFields())}),
		},
	}
}

// alertSearchParams returns the parameters that search alerts or list changed ones.
func alertSearchParams() []*huma.Param {
	text := func(name, description string, most int) *huma.Param {
		return &huma.Param{Name: name, In: "query", Description: description,
			Schema: &huma.Schema{Type: huma.TypeString, MinLength: ptr(1), MaxLength: ptr(most)}}
	}
	moment := func(name, description string) *huma.Param {
		return &huma.Param{Name: name, In: "query", Description: description,
			Schema: &huma.Schema{Type: huma.TypeString, Format: "date-time"}}
	}
	return []*huma.Param{
		text("q",
			"Return only alerts whose title has all of these words, or with an IOC, technique or asset that begins with "+
				"the text. It may be defanged", federation.MaxSearch),
		text("ioc", "Return only alerts with exactly this IOC, technique or asset. It may be defanged", federation.MaxSearch),
		text("origin", "Return only alerts of this site (local), of all peers (peers), or of one peer (site:ID)", 80),
		moment("since", "Return only alerts that were stored at this site since this time"),
		moment("until", "Return only alerts that were stored at this site before this time"),
		text("updated_since",
			"Return alerts that have changed since this time, oldest change first. Later, send the next of the "+
				"previous response", federation.MaxAlertID+20),
	}
}
