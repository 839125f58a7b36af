package siteclient

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/internal/kit/shortid"
	"github.com/auroramesh/auroramesh/internal/kit/uuids"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// maxCandidates is the highest number of alerts, and of cases, that the error about an ambiguous ID lists.
const maxCandidates = 10

// CompleteIDs replaces the end of an ID by the whole ID in the arguments and flags of a parsed command that have the
// tag idof. Its value is "alert", "case" or "alert or case". The command must embed [Flags].
func CompleteIDs(ctx context.Context, env *program.Env, command *kong.Node) error {
	site, ok := command.Target.Addr().Interface().(interface {
		Client(*program.Env, ...apiclient.Option) (*apiclient.Client, error)
	})
	if !ok {
		return nil
	}
	values := slices.Clone(command.Positional)
	for _, f := range command.Flags {
		values = append(values, f.Value)
	}
	for _, v := range values {
		for _, id := range idsIn(v) {
			if !IsShortID(*id) {
				continue
			}
			client, err := site.Client(env)
			if err != nil {
				return err
			}
			kind := v.Tag.Get("idof")
			titles, err := Candidates(ctx, client, kind, *id)
			if err != nil {
				return err
			}
			if *id, err = OnlyID(kind, *id, titles); err != nil {
				return err
			}
		}
	}
	return nil
}

func idsIn(v *kong.Value) (ids []*string) {
	if !v.Tag.Has("idof") {
		return nil
	}
	switch target := v.Target.Addr().Interface().(type) {
	case *string:
		ids = append(ids, target)
	case *[]string:
		for i := range *target {
			ids = append(ids, &(*target)[i])
		}
	}
	return ids
}

// IsShortID reports whether a text is the end of an ID, and not a whole one.
func IsShortID(text string) bool { return shortid.IsEnd(text) && !uuids.IsValid(text) }

// Candidates returns the titles of the alerts or cases whose ID has the given end, by ID. For an alert, its ID at the
// origin counts too.
func Candidates(ctx context.Context, client *apiclient.Client, kind, end string) (map[string]string, error) {
	titles := map[string]string{}
	if kind != "case" {
		found, err := client.QueryAlerts(ctx, ask.QueryRequest{Query: "id:" + strings.ToLower(end), Limit: maxCandidates})
		if err != nil {
			return nil, err
		}
		for _, a := range found.Items {
			titles[a.ID] = a.Title
		}
	}
	if kind != "alert" {
		found, err := client.Cases(ctx, ask.CaseQuery{IDEnd: end, Status: ask.CasesAll, Page: ask.Page{Limit: maxCandidates}})
		if err != nil {
			return nil, err
		}
		for _, c := range found.Items {
			titles[c.ID] = c.Title
		}
	}
	return titles, nil
}

// OnlyID returns the only key of titles, which are the candidates for the end of an ID.
// If there are several, the error lists them.
func OnlyID(kind, end string, titles map[string]string) (string, error) {
	ids := slices.Sorted(maps.Keys(titles))
	switch len(ids) {
	case 0:
		return "", fault.New(fault.NotFound, "there is no %s whose ID ends with %q", kind, end)
	case 1:
		return ids[0], nil
	}
	for i, id := range ids {
		ids[i] = "\n  " + output.Plain(id) + "  " + output.Short(titles[id], 64)
	}
	return "", fault.New(fault.Conflict, "several IDs end with %q: use more characters of one of them:%s", end,
		strings.Join(ids, ""))
}
