package cases

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/siteclient"
	"github.com/auroramesh/auroramesh/internal/kit/textfile"
	"github.com/auroramesh/auroramesh/internal/sitelog/casefile"
	"github.com/auroramesh/auroramesh/internal/sitelog/entrytext"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/identity"
)

type verifyCmd struct {
	siteclient.Flags
	output.JSONFlag
	Path string `arg:"" name:"file" type:"path" help:"Folder or ZIP archive of an export, or the output of cases show --json."`
	Keys string `placeholder:"FILE" type:"path" help:"File with the keys of the sites: the output of auroramesh peer-key --json."`
}

func (*verifyCmd) Help() string {
	return `The check needs no site. Each site signs its entries, so every changed word is found.

A signature proves who wrote an entry only if you know the key of the site, because anybody can create a key. Get the keys
from the sites themselves: "auroramesh peer-key --json" writes them. With --api-base or --context, the command uses the keys
that your own site knows.

The exit code is 4 if something was changed, or if the check needs a newer version.
It is 5 if a key, an entry or a file is missing.

Examples:
  auroramesh cases verify case.zip --keys keys.json
  auroramesh cases verify case.zip --api-base http://localhost:8000`
}

// Run checks an export.
func (c *verifyCmd) Run(ctx context.Context, env *program.Env) error {
	keys, err := c.keys(ctx, env)
	if err != nil {
		return err
	}
	export, err := casefile.Open(c.Path)
	if err != nil {
		return err
	}
	report, err := casefile.Check(export, keys)
	if err := errors.Join(err, export.Close()); err != nil {
		return err
	}
	if c.JSON {
		err = output.WriteJSON(env.Out, report)
	} else {
		err = writeCheck(env.Out, report, export.Files != nil)
	}
	if err != nil {
		return err
	}
	return verdict(report, export.Files != nil)
}

// keys returns the known keys of the sites: those in the file, or those that the selected site knows. Without a file
// and a selected site, there are none.
func (c *verifyCmd) keys(ctx context.Context, env *program.Env) (casefile.Keys, error) {
	var all ask.TrustOverview
	switch {
	case c.Keys != "":
		data, err := textfile.Read(c.Keys)
		if err != nil {
			return nil, fmt.Errorf("reading the keys: %w", err)
		}
		if json.Unmarshal(data, &all) != nil || len(all.Keys) == 0 {
			return nil, fault.New(fault.Invalid, "%s contains no keys: use the output of auroramesh peer-key --json", c.Keys)
		}
	case c.APIBase != "" || c.Context != "":
		client, err := c.Client(env, apiclient.Attempts(1))
		if err != nil {
			return nil, err
		}
		if all, err = client.TrustedKeys(ctx); err != nil { // the signatures can be checked without a site
			fmt.Fprintf(env.Err, "warning: the site does not return the keys that it knows: %v\n", err)
		}
	}
	keys := casefile.Keys{}
	for _, k := range all.Keys {
		if !identity.ValidKey(k.Key) {
			return nil, fault.New(fault.Invalid, "invalid key %q of %s: use %s", k.Key, k.Site, identity.KeyForm)
		}
		keys[k.Site] = append(append(keys[k.Site], k.Key), k.FormerKeys...)
	}
	return keys, nil
}

// writeCheck writes the result of a check.
func writeCheck(w io.Writer, r casefile.Report, hasFiles bool) error {
	t := output.NewTable(w, "SITE", "ENTRIES", "KEY")
	for _, s := range r.Sites {
		state := "known"
		if !s.Known {
			state = "not known: " + strings.Join(s.Keys, ", ")
		}
		t.Row(output.Plain(string(s.Site)), strconv.Itoa(s.Entries), output.Plain(state))
	}
	if err := t.Print(w); err != nil {
		return err
	}
	if len(r.Faults) > 0 {
		t := output.NewTable(w, "PLACE", "PROBLEM", "PERSON", "CONTENT")
		for _, f := range r.Faults {
			person, text := "-", "-"
			if f.Entry != nil {
				person = output.Person(f.Entry.Person, f.Entry.Verified)
				text = output.Short(entrytext.Line(*f.Entry), 100)
			}
			t.Row(output.Plain(f.Place), output.Plain(f.Problem), person, text)
		}
		return writeSection(w, t)
	}
	var b strings.Builder
	for _, e := range r.Erased {
		fmt.Fprintf(&b, "\nThe entry %s was erased by %s. Reason: %s\n", output.Plain(e.Entry), output.Plain(string(e.Site)),
			output.Plain(e.Reason))
	}
	if len(r.Outdated) > 0 {
		fmt.Fprintf(&b, "\nAn older version has written this export, and did not know some of its entries.\n"+
			"These fields of the case do not reflect all entries: %s.\n", strings.Join(r.Outdated, ", "))
	}
	if sites := unknownSites(r); len(sites) == 0 {
		fmt.Fprintf(&b, "\nThe case %q is as its sites have signed it. Entries: %d.", output.Plain(r.Title), r.Entries)
	} else {
		fmt.Fprintf(&b, "\nThe signatures in the case %q fit, but they do not prove who wrote the entries of %s: anybody can create a key.\n"+
			"Compare each key with the one that \"auroramesh peer-key\" shows at the site, or use --keys. Entries: %d.",
			output.Plain(r.Title), output.Plain(joinSites(sites)), r.Entries)
	}
	if hasFiles {
		fmt.Fprintf(&b, " Unchanged files: %d.", r.Files)
	} else if len(r.MissingFiles) > 0 {
		fmt.Fprintf(&b, " Evidence files are not part of this document: %d.", len(r.MissingFiles))
	}
	b.WriteString("\nNames and times are those that each site has written. No check can find entries that were left out at the end.\n")
	_, err := io.WriteString(w, b.String())
	return err
}

func unknownSites(r casefile.Report) (sites []federation.SiteID) {
	for _, s := range r.Sites {
		if !s.Known {
			sites = append(sites, s.Site)
		}
	}
	return sites
}

// verdict returns a Conflict error if somebody has changed the export, and an Unavailable error if something is missing
// for a complete check.
func verdict(r casefile.Report, hasFiles bool) error {
	if len(r.Faults) > 0 {
		places := make([]string, 0, len(r.Faults))
		for _, f := range r.Faults[:min(len(r.Faults), 3)] {
			places = append(places, f.Place+" "+f.Problem)
		}
		if more := len(r.Faults) - len(places); more > 0 {
			places = append(places, "and "+count(more, "other fault", "other faults"))
		}
		isSigned := func(f casefile.Fault) bool { return !strings.HasPrefix(f.Place, "field ") }
		if r.NewerRules && !slices.ContainsFunc(r.Faults, isSigned) {
			return fault.New(fault.Conflict, "the case was changed, or a newer version has merged it; check it with that version: %s",
				strings.Join(places, "; "))
		}
		return fault.New(fault.Conflict, "the case was changed: %s", strings.Join(places, "; "))
	}
	var missing []string
	if r.MissingEntries > 0 {
		missing = append(missing, "at least "+count(int(r.MissingEntries), "entry", "entries"))
	}
	if hasFiles && len(r.MissingFiles) > 0 {
		missing = append(missing, "the files "+strings.Join(r.MissingFiles, ", "))
	}
	if sites := unknownSites(r); len(sites) > 0 {
		missing = append(missing, "the keys of "+joinSites(sites))
	}
	if len(missing) == 0 {
		return nil
	}
	return fault.New(fault.Unavailable, "the check is not complete without %s", strings.Join(missing, ", "))
}
