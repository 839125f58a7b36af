// Package search implements "auroramesh search": search the alerts of all sites for a value.
package search

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/flagvalue"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/siteclient"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Command contains the flags of "auroramesh search".
type Command struct {
	siteclient.Flags
	output.JSONFlag
	Value string `arg:"" help:"IP address, network, domain, URL, hash or other IOC, technique or asset. It may be defanged. With -, read a list of up to 100 values from standard input."`
	Exact bool   `help:"Find only equal values, and no subdomains, URLs on a host, full names and so on."`
	Since string `placeholder:"AGE" help:"Ignore older alerts, for example 12h or 30d."`
	Site  string `default:"*" placeholder:"SITE" help:"Search only this site (default: all sites)."`
	Yes   bool   `short:"y" help:"Search other sites even if the value occurs here only in alerts that must not leave this site."`
}

// Help returns the details for --help.
func (*Command) Help() string {
	return `A search tells the value to the sites that are searched. They record who searched for it.

The exit code is 5 if a site did not answer or did not search all of its alerts.

Examples:
  auroramesh search 203.0.113.7
  auroramesh search 203.0.113.0/24
  auroramesh search 'hxxp://evil[.]example/a' --since 30d
  auroramesh search srv-dc-01 --site site-b --json
  auroramesh search - < iocs.txt`
}

// Run searches the sites and shows one row per site.
func (c *Command) Run(ctx context.Context, env *program.Env, client *apiclient.Client) error {
	since, err := flagvalue.ParseAge(c.Since)
	if err != nil {
		return err
	}
	q := ask.SearchQuery{Value: c.Value, Site: c.Site, Confirmed: c.Yes}
	if c.Exact {
		q.Match = federation.MatchExact
	}
	if since > 0 {
		q.Since = time.Now().Add(-since)
	}
	if err := q.Validate(); err != nil {
		return err
	}
	if c.Value == "-" {
		return c.searchList(ctx, env, q, client.Search)
	}
	found, err := client.Search(ctx, q)
	if fault.Is(err, fault.Conflict) {
		return fmt.Errorf("%w with --yes", err)
	}
	if err != nil {
		return err
	}
	err = output.Write(env.Out, c.JSON, found, searchTable)
	if err != nil {
		return err
	}
	return incomplete(found)
}

// incomplete returns an Unavailable error if a site has not searched all of its alerts.
func incomplete(r ask.SearchResult) error {
	var missing []string
	for _, f := range r.Items {
		if f.State != federation.SearchComplete {
			missing = append(missing, string(f.Site))
		}
	}
	if len(missing) == 0 {
		return nil
	}
	return fault.New(fault.Unavailable, "%d of %d sites did not answer completely: %s", len(missing), len(r.Items),
		strings.Join(missing, ", "))
}

// searchTable writes one row per site.
func searchTable(w io.Writer, r ask.SearchResult) error {
	t := output.NewTable(w, "SITE", "ANSWER", "ALERTS", "NOT SHARED", "FIRST", "LAST")
	searched, earlier := 0, []string{}
	var excluding []string
	for i, f := range r.Items {
		notShared := output.Count(f.NotShared)
		switch {
		case f.State.Searched():
			searched++
		case f.Alerts > 0:
			earlier = append(earlier, string(f.Site))
		}
		if f.ExcludesSensors {
			excluding = append(excluding, string(f.Site))
		}
		if f.NotShared == nil && i > 0 {
			notShared = "unknown"
		}
		t.Row(output.Plain(string(f.Site)), searchAnswer(f, r.Type), strconv.Itoa(f.Alerts), notShared,
			output.Day(f.First), output.Day(f.Last))
	}
	if err := t.Print(w); err != nil {
		return err
	}
	_, err := fmt.Fprintf(w, "%d of %d sites searched for %s.\n", searched, len(r.Items), output.Plain(r.Value))
	if err == nil && len(earlier) > 0 {
		_, err = fmt.Fprintf(w, "Of %s, the table counts the alerts that had been shared before.\n",
			output.Plain(strings.Join(earlier, ", ")))
	}
	if err == nil && len(excluding) > 0 {
		_, err = fmt.Fprintf(w, "Of %s, the table omits the sensors that a gate excludes.\n",
			output.Plain(strings.Join(excluding, ", ")))
	}
	if err != nil {
		return err
	}
	if err := newestFound(w, r); err != nil {
		return err
	}
	return output.WriteCases(output.Remarks(w), "Cases at this site", r.Cases)
}

// newestFound writes the newest alerts of all sites. Their IDs are those at the site that was asked.
func newestFound(w io.Writer, r ask.SearchResult) error {
	type found struct {
		site federation.SiteID
		federation.FoundAlert
	}
	var all []found
	for _, f := range r.Items {
		for _, a := range f.Newest {
			all = append(all, found{f.Site, a})
		}
	}
	if host, isURL := r.Host(); len(all) == 0 && isURL {
		_, err := fmt.Fprintf(w, "To find other URLs on its host, search for %s.\n", output.Plain(host.Value))
		return err
	}
	if len(all) == 0 {
		_, err := fmt.Fprintln(w, "Titles and parts of a word are not searched. For these, use: auroramesh alerts --query")
		return err
	}
	slices.SortFunc(all, func(a, b found) int { return b.CreatedAt.Compare(a.CreatedAt) })
	if _, err := fmt.Fprintln(w, "\nNewest alerts:"); err != nil {
		return err
	}
	t := output.NewTable(w, "RAISED", "SITE", "SEVERITY", "STATUS", "TITLE", "MATCHED", "ID")
	for _, a := range all[:min(len(all), 10)] {
		t.Row(output.Stamp(&a.CreatedAt), output.Plain(string(a.site)), output.Plain(string(a.Severity)),
			output.Plain(string(a.Status)), output.Short(a.Title, 60), output.Short(cmp.Or(a.Matched, "-"), 40),
			cmp.Or(output.Plain(a.LocalID), "not here"))
	}
	return t.Print(w)
}

// searchAnswer describes how complete the result of a site is.
func searchAnswer(f federation.Found, kind federation.IOCType) string {
	switch f.State {
	case federation.SearchPartial:
		if f.Indexing {
			return "partial: indexing older alerts"
		}
		return fmt.Sprintf("partial: newest %d", f.Alerts)
	case federation.SearchNotSearched:
		if f.OnHold {
			return "not searched: holds its alerts"
		}
		return "not searched: " + output.Plain(string(kind))
	case federation.SearchUnreachable:
		if f.Since != nil {
			return "unreachable since " + f.Since.UTC().Format("2006-01-02 15:04Z")
		}
	case federation.SearchUnsupported:
		return "not supported"
	case federation.SearchComplete, federation.SearchTimeout:
	}
	return output.Plain(string(f.State))
}
