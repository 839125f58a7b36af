package config

import (
	"github.com/auroramesh/auroramesh/app/sitedir"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
)

type discoveryCmd struct{}

// Help returns the details for --help.
func (discoveryCmd) Help() string {
	return `In a directory of version 0.2.0 or older, "nats micro" also shows the functions of other
sites, and other sites can send discovery requests to this one. This command changes
the files of the NATS server. Restart the site afterwards.`
}

func (discoveryCmd) Run(env *program.Env) error {
	dir, site, err := sitedir.Open()
	if err != nil {
		return err
	}
	if err := dir.KeepDiscoveryLocal(site); err != nil {
		return err
	}
	return env.Printf("The files in %s keep discovery within %s. Restart `auroramesh serve`, or the NATS "+
		"server of the site, now.\n", dir, site.ID)
}
