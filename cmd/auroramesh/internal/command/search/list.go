package search

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/internal/alert/listsearch"
	"github.com/auroramesh/auroramesh/internal/alert/valuelist"
	"github.com/auroramesh/auroramesh/internal/kit/textfile"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// maxListSize is the maximum size of a list in bytes. Dividing it takes many times as much memory.
const maxListSize = 2 << 20

// searchList searches for the values in standard input, and shows one row per value.
func (c *Command) searchList(ctx context.Context, env *program.Env, q ask.SearchQuery, find listsearch.Find) error {
	text, err := io.ReadAll(io.LimitReader(env.In, maxListSize+1))
	if err == nil && len(text) <= maxListSize {
		text, err = textfile.Decode(text)
	}
	if err != nil {
		return fmt.Errorf("reading the list: %w", err)
	}
	if len(text) > maxListSize {
		return fault.New(fault.Invalid, "the list has more than %d bytes: use a shorter one, with at most %d values",
			maxListSize, valuelist.Max)
	}
	list := valuelist.Read(string(text))
	for _, ignored := range list.Ignored {
		fmt.Fprintf(env.Err, "auroramesh: text not searched: %s\n", output.Plain(ignored))
	}
	var wrong fault.Fields
	for _, entry := range list.Invalid {
		wrong.Add(fmt.Sprint("value in line ", entry.Line), entry.Text, entry.Allowed)
	}
	invalid := wrong.Err("some entries were not searched")
	if invalid != nil && len(list.Values) == 0 {
		return invalid
	}
	results, err := listsearch.Run(ctx, list, q, find, func(int) {})
	if err != nil {
		return err
	}
	if c.JSON {
		err = output.WriteJSON(env.Out, map[string][]listsearch.Result{"items": results})
	} else {
		err = listTable(env.Out, results)
	}
	return cmp.Or(err, invalid, incompleteList(results))
}

// incompleteList returns an error for the first value for which not all sites have searched all their alerts.
func incompleteList(results []listsearch.Result) error {
	for _, r := range results {
		if r.Withheld {
			return fault.New(fault.Conflict, "%q must not leave this site: to search anyway, confirm it with --yes", r.Value)
		}
		if err := incomplete(r.SearchResult); err != nil {
			return err
		}
	}
	return nil
}

func listTable(w io.Writer, results []listsearch.Result) error {
	t := output.NewTable(w, "VALUE", "SEEN AT", "UNKNOWN AT")
	for _, r := range results {
		var seen, unknown []string
		for _, f := range r.Seen() {
			seen = append(seen, fmt.Sprintf("%s (%s)", f.Site, countsOf(f, r.Type)))
		}
		if r.Host != nil {
			for _, f := range r.Host.Seen() {
				seen = append(seen, fmt.Sprintf("%s (only its host: %s)", f.Site, countsOf(f, r.Host.Type)))
			}
		}
		for _, f := range r.Unknown() {
			why := searchAnswer(f, r.Type)
			if f.State == federation.SearchComplete {
				why = "may have alerts that are not shared"
			}
			unknown = append(unknown, fmt.Sprintf("%s (%s)", f.Site, why))
		}
		if r.Withheld {
			unknown = append(unknown, "other sites (the value must not leave this site)")
		}
		t.Row(output.Plain(r.Value), cmp.Or(output.Plain(strings.Join(seen, ", ")), "-"),
			cmp.Or(output.Plain(strings.Join(unknown, ", ")), "-"))
	}
	return t.Print(w)
}

// countsOf returns the numbers of alerts in the answer of a site, and why they may be too low.
func countsOf(f federation.Found, kind federation.IOCType) string {
	var parts []string
	if f.Alerts > 0 {
		parts = append(parts, fmt.Sprint(f.Alerts))
	}
	if f.NotShared != nil && *f.NotShared > 0 {
		parts = append(parts, fmt.Sprint(*f.NotShared, " not shared"))
	}
	if f.State != federation.SearchComplete {
		parts = append(parts, searchAnswer(f, kind))
	}
	return strings.Join(parts, ", ")
}
