package indicators

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/siteclient"
	"github.com/auroramesh/auroramesh/internal/indicator/blocklist"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

type exportCmd struct {
	siteclient.Flags
	File   string `arg:"" optional:"" help:"File to write, or - for standard output (the default)."`
	Type   string `required:"" placeholder:"WORD" help:"Type of the values, for example ip, ipv4, ipv6, domain, url or hash_sha256."`
	Format string `default:"plain" placeholder:"WORD" help:"Format: plain (the default), base64 or iprep for Suricata, rpz for DNS resolvers, or noscheme for the URL lists of PAN-OS."`
}

func (*exportCmd) Help() string {
	return `The list has one active value per line. It lacks the values that "auroramesh indicators" marks as not in block
lists, and those of the allow lists. If the export fails, the command writes nothing.

Examples:
  auroramesh indicators export --type ipv4
  auroramesh indicators export --type domain --format rpz /var/lib/bind/mesh.rpz`
}

// Run writes the list to the file or to standard output, after it has received all of it.
func (c *exportCmd) Run(ctx context.Context, env *program.Env, client *apiclient.Client) error {
	if err := (blocklist.List{Type: c.Type, Format: c.Format}).Validate(); err != nil {
		return err
	}
	var list bytes.Buffer
	if err := client.ExportIndicators(ctx, c.Type, c.Format, &list); err != nil {
		return err
	}
	if c.File == "" || c.File == "-" {
		_, err := list.WriteTo(env.Out)
		return err
	}
	mode := fs.FileMode(0o644) // the program that loads the list usually runs as another user
	if old, err := os.Stat(c.File); err == nil {
		mode = old.Mode().Perm()
	}
	return output.ReplaceFile(c.File, func(w io.Writer) error {
		if file, ok := w.(*os.File); ok {
			if err := file.Chmod(mode); err != nil {
				return fmt.Errorf("setting the permissions of %s: %w", c.File, err)
			}
		}
		_, err := list.WriteTo(w)
		return err
	})
}

// readList returns one page of indicators or, with --all, all of them, the newest changes first. It reads those in the
// order of their arrival, because new sightings change the usual order between two pages.
func readList(ctx context.Context, client *apiclient.Client, f siteclient.AllFlag,
	q federation.IndicatorQuery) (ask.List[federation.Indicator], error) {
	if !f.All {
		return client.Indicators(ctx, q)
	}
	all := []federation.Indicator{}
	q.Page, q.After = ask.Page{Limit: ask.MaxLimit}, new(time.UnixMicro(0))
	for more := true; more; {
		page, err := client.Indicators(ctx, q)
		if err != nil {
			return page, err
		}
		all = append(all, page.Items...)
		if more = page.More && len(page.Items) > 0; more {
			q.After = &page.Items[len(page.Items)-1].Added
		}
	}
	slices.Reverse(all)
	seen := map[[3]string]bool{} // an indicator that changes during the reading arrives twice
	all = slices.DeleteFunc(all, func(i federation.Indicator) bool {
		key := [3]string{string(i.Site), i.Type, i.Value}
		isRepeated := seen[key]
		seen[key] = true
		return isRepeated
	})
	return ask.List[federation.Indicator]{Items: all, Total: len(all), Limit: ask.MaxLimit}, nil
}
