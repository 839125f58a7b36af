// Command check checks the databases of the sites of a mesh. Every accepted alert must be stored exactly once at its
// own site and at every peer whose gate admits it, and nowhere else. The same holds for notes about alerts. The sites
// that participate in a case must have the same entries about it and agree on its owner. The command uses no code of
// the mesh, so that a bug of the mesh cannot affect the check. Wait until no alert is in transit, because the check
// counts such alerts as lost.
//
//	go run ./e2e/faults/check --site site-a=postgres://… --site site-b=sqlite:data/site-b.db
//
// The exit code is 0 if everything is correct, 1 if the check found a problem, and 2 if it could not read a database.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"strings"
	"text/tabwriter"
	"time"
)

func main() { os.Exit(run(os.Args[1:], os.Stdout, os.Stderr)) }

// options contains the flags.
type options struct {
	sites    []source
	answered string
	noted    string
	excluded string
	invited  string
	gate     gate
	json     bool
}

// source is a site with the DSN of its database.
type source struct{ site, dsn string }

func parse(args []string, errs io.Writer) (options, error) {
	var o options
	f := flag.NewFlagSet("check", flag.ContinueOnError)
	f.SetOutput(errs)
	f.Func("site", "a site as NAME=DSN, e.g. site-a=sqlite:data/site-a.db; once for each site", func(v string) error {
		name, dsn, ok := strings.Cut(v, "=")
		if !ok || name == "" || dsn == "" {
			return errors.New("use the form NAME=DSN")
		}
		o.sites = append(o.sites, source{name, dsn})
		return nil
	})
	f.StringVar(&o.answered, "answered", "", "a file with a line \"SITE ID\" for each alert that a site has answered for")
	f.StringVar(&o.noted, "noted", "",
		"a file with a line \"SITE ID\" for each entry of a timeline that a site has answered for")
	f.StringVar(&o.excluded, "excluded", "",
		"a file with a line \"SITE SOURCE\" for each source whose alerts must not reach a site")
	f.StringVar(&o.invited, "invited", "",
		"a file with a line \"SITE ID\" for each invitation of a site to a case that a restore may have undone")
	severities := f.String("severities", "critical,high", "the severities that may leave a site")
	tlps := f.String("tlps", "clear,green,amber", "the labels that may leave a site")
	f.BoolVar(&o.json, "json", false, "print the report as JSON")
	if err := f.Parse(args); err != nil {
		return o, err
	}
	if len(o.sites) < 2 || f.NArg() > 0 {
		return o, errors.New("name at least two sites with --site, and nothing else")
	}
	o.gate = gate{strings.Split(*severities, ","), strings.Split(*tlps, ",")}
	return o, nil
}

func run(args []string, out, errs io.Writer) (code int) {
	o, err := parse(args, errs)
	if err != nil {
		fmt.Fprintln(errs, "check:", err)
		return 2
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	queues, err := readAll(ctx, o)
	if err != nil {
		fmt.Fprintln(errs, "check:", err)
		return 2
	}
	r := compare(o.gate, queues)
	if o.json {
		e := json.NewEncoder(out)
		e.SetIndent("", "  ")
		err = e.Encode(r)
	} else {
		err = r.write(out)
	}
	switch {
	case err != nil:
		fmt.Fprintln(errs, "check:", err)
		return 2
	case !r.Right:
		return 1
	}
	return 0
}

// most is the maximum number of IDs per list in the text output. The JSON output contains all IDs.
const most = 10

func (r report) write(w io.Writer) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "FROM\tTO\tACCEPTED\tADMITTED\tPRESENT\tLOST\tDUPLICATED\tFORBIDDEN\tCHANGED\tUNKNOWN")
	for _, p := range r.Pairs {
		fmt.Fprintf(t, "%s\t%s\t%d\t%d\t%d\t%d\t%d\t%d\t%d\t%d\n", p.From, p.To, p.Accepted, p.Admitted, p.Present,
			len(p.Lost), len(p.Duplicated), len(p.Forbidden), len(p.Changed), len(p.Unknown))
	}
	if err := t.Flush(); err != nil {
		return err
	}
	list := func(what string, ids []string) {
		if n := len(ids); n > most {
			ids = append(ids[:most:most], fmt.Sprintf("and %d more", n-most))
		}
		if len(ids) > 0 {
			fmt.Fprintf(w, "%s: %s\n", what, strings.Join(ids, " "))
		}
	}
	for _, o := range r.Sites {
		list("forgotten at "+o.Site, o.Forgotten)
		list("doubled at "+o.Site, o.Doubled)
		list("echoed to "+o.Site, o.Echoed)
	}
	for _, p := range r.Pairs {
		way := " from " + p.From + " to " + p.To
		list("lost"+way, p.Lost)
		list("duplicated"+way, p.Duplicated)
		list("forbidden"+way, p.Forbidden)
		list("changed"+way, p.Changed)
		list("unknown"+way, p.Unknown)
	}
	fmt.Fprintf(w, "%d entries of timelines\n", r.Log.Entries)
	list("forgotten entries", r.Log.Forgotten)
	list("lost entries", r.Log.Lost)
	list("forbidden entries", r.Log.Forbidden)
	list("changed notes", r.Log.Changed)
	fmt.Fprintf(w, "%d cases\n", r.Cases.Cases)
	list("cases with different entries", r.Cases.Different)
	list("cases with different owners", r.Cases.Disputed)
	list("forbidden cases", r.Cases.Forbidden)
	verdict := "Right: every accepted alert and entry is at every admitted peer exactly once, and none where the gate forbids it."
	if !r.Right {
		verdict = "WRONG."
	}
	_, err := fmt.Fprintln(w, verdict)
	return err
}
