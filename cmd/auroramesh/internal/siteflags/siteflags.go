// Package siteflags contains the flags that name the directory of a site and its addresses.
package siteflags

import (
	"cmp"
	"os"
	"slices"

	"github.com/alecthomas/kong"

	"github.com/auroramesh/auroramesh/app/sitedir"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
)

// AddFlag moves the flag --site-dir from the program to its commands, and renames it to --dir. It leaves out the
// commands that need no site, and those that have a flag --dir of their own.
func AddFlag(k *kong.Kong) error {
	root := k.Model.Node
	i := slices.IndexFunc(root.Flags, func(f *kong.Flag) bool { return f.Name == "site-dir" })
	flag := root.Flags[i]
	flag.Name, root.Flags = "dir", slices.Delete(root.Flags, i, i+1)
	withoutSite := []string{"bench", "bench-part", "completion", "context", "demo", "help", "line", "proxy", "version"}
	for _, command := range root.Children {
		if !slices.Contains(withoutSite, command.Name) && !hasFlag(command, flag.Name) {
			command.Flags = append(command.Flags, flag)
		}
	}
	return nil
}

func hasFlag(n *kong.Node, name string) bool {
	return slices.ContainsFunc(n.Flags, func(f *kong.Flag) bool { return f.Name == name }) ||
		slices.ContainsFunc(n.Children, func(child *kong.Node) bool { return hasFlag(child, name) })
}

// AddressFlags set the addresses and the database of a site when its files are written.
type AddressFlags struct {
	Listen      string `placeholder:"HOST:PORT" help:"Address at which the NATS server accepts commands and further replicas. Default: 127.0.0.1:4222."`
	HTTPListen  string `name:"http-listen" placeholder:"HOST:PORT" help:"Address of the API and the console. Default: HTTP_LISTEN, or 127.0.0.1:8000."`
	DatabaseURL string `name:"database-url" placeholder:"URL" help:"URL of the database. Default: DATABASE_URL, or SQLite."`
}

// Layout returns the layout that the flags describe. For a new site, it also contains the values of the variables, so
// that later commands find the same database and API.
func (f AddressFlags) Layout(dir enrol.Dir, s enrol.Site) enrol.Layout {
	var l enrol.Layout
	if s.ID == "" {
		if data := sitedir.DataDir(dir); data != string(dir) {
			l.StoreDir, l.Database = data+"/jetstream", "sqlite:"+data+"/auroramesh.db"
		}
		l.Database, l.HTTPListen = cmp.Or(os.Getenv("DATABASE_URL"), l.Database), os.Getenv("HTTP_LISTEN")
	}
	l.ClientListen, l.HTTPListen = f.Listen, cmp.Or(f.HTTPListen, l.HTTPListen)
	l.Database, l.Days = cmp.Or(f.DatabaseURL, l.Database), enrol.DefaultDays
	return l
}
