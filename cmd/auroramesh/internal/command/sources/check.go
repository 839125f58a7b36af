package sources

import (
	"cmp"
	"fmt"
	"log/slog"
	"os"

	"github.com/auroramesh/auroramesh/app/sitedir"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/internal/source"
	"github.com/auroramesh/auroramesh/internal/source/sensor"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// siteSources is the file with the sources, and the settings of the site that affect them.
type siteSources struct {
	*source.File
	mappings []*sensor.Mapping
	home     string
}

// readSources reads the file at path, or else the one in the settings of the site.
func readSources(env *program.Env, path string) (s siteSources, err error) {
	variables, err := sitedir.Environ()
	if err != nil && path == "" {
		return s, err
	}
	if err != nil {
		fmt.Fprintf(env.Err, "auroramesh: warning: the settings of the site do not apply: %v\n", err)
		variables = sitedir.OwnVariables()
	}
	if path = cmp.Or(path, variables["SOURCES_FILE"]); path == "" {
		return s, fault.New(fault.Invalid, "name the file with the sources, or set SOURCES_FILE")
	}
	var invalid []string
	s.mappings, invalid = sensor.NewMappingDir(variables["INGEST_MAPPINGS_DIR"], slog.New(slog.DiscardHandler)).Read()
	for _, problem := range invalid {
		fmt.Fprintf(env.Err, "auroramesh: warning: the mapping %s\n", output.Plain(problem))
	}
	s.home = variables["INGEST_HOME"]
	s.File, err = source.Read(path)
	return s, err
}

type checkCmd struct {
	File string `arg:"" optional:"" env:"SOURCES_FILE" help:"File with the sources (default: ${env})."`
}

func (*checkCmd) Help() string {
	return `Also checks that you can read the files that the sources name, so run it as the user of the site. It connects to
nothing.

` + examples
}

// Run lists the sources in the file.
func (c *checkCmd) Run(env *program.Env) error {
	all, err := readSources(env, c.File)
	if err != nil {
		return err
	}
	hostname, err := os.Hostname()
	if err != nil {
		return fmt.Errorf("reading the name of the machine: %w", err)
	}
	t, failed := output.NewTable(env.Out, "SOURCE", "KIND", "FROM", "CHECK"), 0
	for _, s := range all.Sources {
		result := "ok"
		if !s.RunsOn(hostname) {
			result = "not checked, because it runs on " + s.Host
		} else if err := all.check(s); err != nil {
			result, failed = err.Error(), failed+1
		}
		t.Row(output.Plain(s.Name), string(s.Kind()), output.OrDash(output.Short(s.Location(), 60)), output.Plain(result))
	}
	if err := t.Print(env.Out); err != nil {
		return err
	}
	if failed > 0 {
		return fault.New(fault.Invalid, "%d of %d sources cannot run", failed, len(all.Sources))
	}
	return env.Println("The file is valid.")
}

func (all siteSources) check(s source.Source) error {
	if s.Kind() != federation.SourceIndicators {
		if _, err := s.Options(all.mappings, all.home); err != nil {
			return err
		}
	}
	return s.CheckFiles()
}
