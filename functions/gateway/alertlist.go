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

	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/kit/badfield"
	"github.com/auroramesh/auroramesh/shared/ask"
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
			"returns all of it.\n\nEach filter is a spelling of a term of query. With query or owner, total counts all "+
			"matches from the start of the page on. A search for a text stops after about two seconds, so a page may be "+
			"short or empty and still have a next one.\n\nTo poll for changes, send "+
			"updated_since with the time of your last request, and then always the next of the previous response. It lists "+
			"new and changed alerts, the oldest change first, 10 s after the change.")
	registerTyped(api, op, (*listInput).bindings,
		func(ctx context.Context, in listInput) (*answer[encoded[ask.List[federation.Alert]]], error) {
			f, err := in.filter(g.now())
			if err != nil {
				return nil, err
			}
			var list ask.List[federation.Alert]
			if in.IsList() {
				list, err = call(ctx, g, ask.ListAlerts, f)
			} else {
				list, err = g.listMatching(ctx, in.String(), f, strings.Contains(in.prefer, ask.PreferQuick))
			}
			if err != nil {
				return nil, err
			}
			list.Hints = append(in.Hints(), list.Hints...)
			return reply(encodeAlerts(list, f.Fields))
		})
}

// listInput contains the parameters of a list of alerts.
type listInput struct {
	query.Filter
	page                        ask.Page
	sort                        federation.AlertOrder
	after, updatedSince, fields string
	prefer                      string
}

func (in *listInput) bindings() []binding {
	page := pageParams()
	return append(filterBindings(&in.Filter), bindNumber(&in.page.Skip, page[0]), bindNumber(&in.page.Limit, page[1]),
		bind(&in.after, inQuery("after", "Continue a list: the next of the previous response. With skip, new alerts can "+
			"cause repeated or omitted ones", &huma.Schema{Type: huma.TypeString, MinLength: new(1)})),
		bind(&in.updatedSince, inQuery("updated_since", "Return alerts that have changed since this time, oldest change "+
			"first. Later, send the next of the previous response", textOf(federation.MaxAlertID+20))),
		bind(&in.sort, inQuery("sort", "Order of the list: newest or oldest alert, highest severity, latest change, or "+
			"latest or earliest last record first. With a value other than newest, continue with after, not with skip. Within "+
			"a severity, the newest alert is first. With updated and seen, you can miss an alert that changes while you read",
			&huma.Schema{
				Type: huma.TypeString, Enum: enumOf(federation.AlertOrders()), Default: string(federation.NewestFirst),
			})),
		bind(&in.prefer, &huma.Param{
			Name: "Prefer", In: "header", Schema: &huma.Schema{Type: huma.TypeString},
			Description: ask.PreferQuick + " returns the page of a query without waiting for a total that takes long to count",
		}),
		bind(&in.fields, inQuery("fields", "Return only these fields of each alert, separated by commas, also if the "+
			"schema requires others. A page has a maximum size in bytes, so more alerts fit without raw_log",
			listOf(&huma.Schema{Type: huma.TypeString, Enum: enumOf(federation.AlertFields())}))))
}

// filter returns the valid request for the list.
func (in *listInput) filter(now time.Time) (f ask.AlertFilter, err error) {
	f = in.List()
	f.Page, f.Sort = in.page.WithDefaults(), in.sort
	if f.After, err = federation.ParseCursor("after", in.after); err != nil {
		return f, err
	}
	if f.Changed, err = parseChanged(in.updatedSince); err != nil {
		return f, err
	}
	if !f.Changed.IsZero() {
		f.Settled = now.Add(-settleTime)
	}
	if in.fields != "" {
		f.Fields = strings.Split(in.fields, ",")
	}
	return f, f.Validate()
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
		Limit: list.Limit, LookedTo: list.LookedTo, Next: list.Next, SearchedTo: list.SearchedTo, Indexing: list.Indexing,
		Uncounted: list.Uncounted, Hints: list.Hints})
	return encoded[ask.List[federation.Alert]]{data}, err
}

// parseChanged parses the value of updated_since: a time, or the next position of an earlier response.
func parseChanged(value string) (federation.Cursor, error) {
	if at, err := time.Parse(time.RFC3339Nano, value); err == nil {
		return federation.Cursor{At: at.UTC(), ID: "0"}, nil // before the ID of every alert
	}
	c, err := federation.ParseCursor("updated_since", value)
	if err != nil {
		return federation.Cursor{}, badfield.Error("invalid parameters",
			"updated_since", value, "a time such as 2026-01-31T12:00:00Z, or the value of next in an earlier response")
	}
	return c, nil
}

// listOf returns the schema of a parameter with several values.
func listOf(item *huma.Schema) *huma.Schema { return &huma.Schema{Type: huma.TypeArray, Items: item} }

// filterBindings returns the parameters that select the alerts of a list, an export and groups.
func filterBindings(f *query.Filter) []binding {
	several := func(values []any, format string) *huma.Schema {
		return listOf(&huma.Schema{Type: huma.TypeString, Enum: values, Format: format})
	}
	statuses := slices.Concat(enumOf(federation.AlertStatuses()), enumOf(federation.WorkStates()), []any{query.AnyStatus})
	return []binding{
		bind(&f.Query, queryParam()),
		bind(&f.Severity, inQuery("severity", "Only alerts with one of these severities, separated by commas",
			several(enumOf(federation.Severities()), severityFormat))),
		bind(&f.Status, inQuery("status", "Only alerts with one of these statuses, separated by commas. A stored status "+
			"such as new also selects muted alerts. open: not closed or muted at this site. settled: open, but closed at its "+
			"origin and untouched here. needs_work: open and not settled", several(statuses, ""))),
		bind(&f.TLP, inQuery("tlp", "Only alerts with one of these TLP labels, separated by commas. Case and a leading "+
			"TLP: are ignored", several(enumOf(federation.TLPs()), tlpFormat))),
		bind(&f.Source, inQuery("source", "Only alerts with this source, e.g. suricata or federation:site-b. With origin "+
			"or *, also the alerts of that sensor at peers",
			textOf(federation.MaxSource))),
		bind(&f.Text, inQuery("q", "Only alerts with all of these words in their texts, values or notes. They may be "+
			"defanged, and * stands for any text", textOf(federation.MaxSearch))),
		bind(&f.IOC, inQuery("ioc", "Only alerts with a matching IOC, technique or asset. It may be defanged",
			textOf(federation.MaxSearch))),
		bind(&f.Origin, inQuery("origin", "Only alerts of this site (local), of all peers (peers), or of one site (ID or "+
			"site:ID)", textOf(80))),
		bind(&f.Owner, inQuery("owner", "Only alerts of this owner, or - for those without an owner", textOf(ask.MaxOwner))),
		bindTime(&f.Since, "since", "Only alerts that were stored at this site since this time"),
		bindTime(&f.Until, "until", "Only alerts that were stored at this site before this time"),
	}
}
