package alerts

import (
	"context"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/siteclient"
	"github.com/auroramesh/auroramesh/shared/apiclient"
)

type exportCmd struct {
	siteclient.Flags
	File    string      `arg:"" optional:"" help:"File to write (default: standard output)."`
	Format  string      `placeholder:"WORD" help:"Format: csv, json (an array), ndjson (one alert per line), ocsf or cef. Default: the extension of the file, or csv."`
	Filters filterFlags `embed:""`
}

func (*exportCmd) Help() string {
	return `The export contains all matching alerts, newest first, without their raw logs.

Examples:
  auroramesh alerts export --status open open.csv
  auroramesh alerts export --since 30d --origin site-b --format ndjson | jq .title`
}

// Run writes the export to the file or to standard output. It replaces an existing file only after the export is
// complete.
func (c *exportCmd) Run(ctx context.Context, env *program.Env, client *apiclient.Client) error {
	filter, err := c.Filters.filter(env.Err)
	if err != nil {
		return err
	}
	format := c.Format
	if extension := strings.TrimPrefix(filepath.Ext(c.File), "."); format == "" &&
		slices.Contains([]string{"csv", "json", "ndjson", "cef"}, extension) {
		format = extension
	}
	query := filter.Params()
	if format != "" {
		query.Set("format", format)
	}
	if c.File == "" {
		return client.Export(ctx, query, env.Out)
	}
	return output.ReplaceFile(c.File, func(w io.Writer) error { return client.Export(ctx, query, w) })
}
