package gateway

import (
	"archive/zip"
	"context"
	"encoding/json"
	"io"
	"net/http"

	"github.com/auroramesh/auroramesh/internal/admin/activity"
	"github.com/auroramesh/auroramesh/internal/sitelog/casefile"
	"github.com/auroramesh/auroramesh/internal/sitelog/filetransfer"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// exportCase sends a case with its files, in the same archive as "auroramesh cases export". If a file is not available,
// it shows the reason instead of sending an incomplete archive.
func (g *gateway) exportCase(w http.ResponseWriter, r *http.Request) {
	d, err := g.prepareExport(r)
	if err != nil {
		g.console.DownloadFailed(w, r, fault.Of(err))
		return
	}
	w.Header().Set("Content-Type", "application/zip")
	w.Header().Set("Content-Disposition", `attachment; filename="case-`+d.ID+`.zip"`)
	if r.Method == http.MethodHead {
		return
	}
	if err := g.writeArchive(r.Context(), slowClientGuard{w, http.NewResponseController(w)}, d); err != nil {
		abortDownload(r, err)
	}
}

// prepareExport returns the requested case if all its files are available, and records the download in the audit log.
func (g *gateway) prepareExport(r *http.Request) (ask.CaseDocument, error) {
	d, err := g.readCase(r.Context(), ask.CaseID{ID: r.PathValue("id")})
	if err != nil {
		return d, err
	}
	for _, b := range casefile.Evidence(d) { // the readers are not kept, because each holds a chunk in memory
		if _, err := filetransfer.Open(r.Context(), g.bus, b.SHA256); err != nil {
			return d, err
		}
	}
	return d, g.recordExport(r.Context(), activity.ExportCase.Of(d.ID).With("format", "zip"))
}

// writeArchive writes a case and its files as a ZIP archive.
func (g *gateway) writeArchive(ctx context.Context, w io.Writer, d ask.CaseDocument) error {
	archive := zip.NewWriter(w)
	create := func(name string) (io.Writer, error) {
		return archive.CreateHeader(&zip.FileHeader{Name: name, Method: zip.Deflate, Modified: d.UpdatedAt})
	}
	part, err := create(casefile.Document)
	if err != nil {
		return err
	}
	document := json.NewEncoder(part)
	document.SetEscapeHTML(false)
	document.SetIndent("", "  ")
	if err := document.Encode(d); err != nil {
		return err
	}
	for _, b := range casefile.Evidence(d) {
		file, err := filetransfer.Open(ctx, g.bus, b.SHA256)
		if err != nil {
			return err
		}
		if part, err = create(casefile.FileName(b)); err != nil {
			return err
		}
		if _, err := io.Copy(part, file); err != nil {
			return err
		}
	}
	return archive.Close()
}
