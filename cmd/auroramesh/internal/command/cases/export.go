package cases

import (
	"archive/zip"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/siteclient"
	"github.com/auroramesh/auroramesh/internal/kit/badfield"
	"github.com/auroramesh/auroramesh/internal/sitelog/casefile"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
)

type exportCmd struct {
	siteclient.Flags
	ID   string `arg:"" name:"id" idof:"case" help:"ID of the case, or its end."`
	Path string `arg:"" name:"path" type:"path" help:"Folder, or ZIP archive if the name ends in .zip."`
}

func (*exportCmd) Help() string {
	return `The export contains the case with the signatures of all sites, and its evidence files. "auroramesh cases verify" checks it
without a site. Evidence can contain malware.

The exit code is 5 if the export lacks a file because no reachable site has it.

Examples:
  auroramesh cases export 0192f3a0-7c1e-7d5a-9b1e-3f6c2a1d4e5f case.zip
  auroramesh cases export 0192f3a0-7c1e-7d5a-9b1e-3f6c2a1d4e5f case-folder`
}

// Run saves a case and its evidence in a folder or an archive.
func (c *exportCmd) Run(ctx context.Context, env *program.Env, client *apiclient.Client) error {
	extension := strings.ToLower(filepath.Ext(c.Path))
	if extension == ".json" {
		return badfield.Error("the arguments are not valid", "path", c.Path,
			"a folder, or a name that ends in .zip; \"auroramesh cases show ID --json\" writes a case without its files")
	}
	d, err := client.Case(ctx, c.ID)
	if err != nil {
		return err
	}
	var saved, missing []string
	if extension == ".zip" {
		err = output.ReplaceFile(c.Path, func(w io.Writer) error {
			archive := zip.NewWriter(w)
			saved, missing, err = saveCase(ctx, client, d, env.Err, func(path string, data []byte) error {
				f, err := archive.CreateHeader(&zip.FileHeader{Name: path, Method: zip.Deflate, Modified: d.UpdatedAt})
				if err == nil {
					_, err = f.Write(data)
				}
				return err
			})
			return errors.Join(err, archive.Close())
		})
	} else {
		saved, missing, err = saveCase(ctx, client, d, env.Err, func(path string, data []byte) error {
			path = filepath.Join(c.Path, filepath.FromSlash(path))
			if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
				return err
			}
			return os.WriteFile(path, data, 0o600)
		})
	}
	if err != nil {
		return fmt.Errorf("saving the case: %w", err)
	}
	_, err = fmt.Fprintf(env.Out, "Saved the case %q with %s and %s in %s.\n", output.Plain(d.Title),
		count(len(d.Entries), "entry", "entries"), count(len(saved), "file", "files"), c.Path)
	if err == nil && len(missing) > 0 {
		return fault.New(fault.Unavailable,
			"the export is not complete: these files were not found at any reachable site: %s",
			strings.Join(missing, ", "))
	}
	return err
}

// saveCase passes the document and the evidence files of a case to put, with their paths in the export. It returns the
// names of the files, and of those that no site returns.
func saveCase(ctx context.Context, client *apiclient.Client, d ask.CaseDocument, errs io.Writer,
	put func(path string, data []byte) error) (saved, missing []string, err error) {
	var document bytes.Buffer
	if err := errors.Join(output.WriteJSON(&document, d), put(casefile.Document, document.Bytes())); err != nil {
		return nil, nil, err
	}
	for _, b := range casefile.Evidence(d) {
		content, err := download(ctx, client, b.SHA256, errs)
		switch {
		case fault.Is(err, fault.NotFound), fault.Is(err, fault.Unavailable):
			missing = append(missing, b.Name)
		case err != nil:
			return nil, nil, err
		default:
			if err := put(casefile.FileName(b), content); err != nil {
				return nil, nil, err
			}
			saved = append(saved, b.Name)
		}
	}
	return saved, missing, nil
}

// download returns the content of a file.
func download(ctx context.Context, client *apiclient.Client, sum string, errs io.Writer) ([]byte, error) {
	file, err := client.OpenFile(ctx, sum)
	if err != nil {
		return nil, err
	}
	var content bytes.Buffer
	err = siteclient.CopyFile(&content, file, errs)
	return content.Bytes(), errors.Join(err, file.Close())
}
