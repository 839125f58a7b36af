package siteclient

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Upload stores the file at path at the site, and shows the progress on a terminal.
func Upload(ctx context.Context, client *apiclient.Client, path string, errs io.Writer) (federation.EvidenceBody,
	error) {
	f, err := os.Open(path)
	if err != nil {
		return federation.EvidenceBody{}, err
	}
	defer f.Close()
	info, err := f.Stat()
	var wrong fault.Fields
	switch {
	case err != nil:
		return federation.EvidenceBody{}, err
	case !info.Mode().IsRegular():
		wrong.Add("file", path, "a regular file")
	case info.Size() > federation.MaxFile:
		wrong.Add("file", path, fmt.Sprintf("a file of at most %d MB; it has %d MB", federation.MaxFile>>20, info.Size()>>20))
	}
	if err := wrong.Err("the file cannot be uploaded"); err != nil {
		return federation.EvidenceBody{}, err
	}
	bar := output.NewProgress(errs, "uploading")
	bar.Begin(info.Size())
	defer bar.End()
	stored, err := client.UploadFile(ctx, &watchedReader{Reader: f, Seeker: f, bar: bar}, info.Size())
	return federation.EvidenceBody{Name: filepath.Base(path), SHA256: stored.SHA256, Size: stored.Size}, err
}

// watchedReader shows on a progress bar how much was read.
type watchedReader struct {
	io.Reader
	io.Seeker // only for uploads, which start again after a failure

	bar *output.Progress
	at  int64
}

// Read implements [io.Reader].
func (w *watchedReader) Read(p []byte) (int, error) {
	n, err := w.Reader.Read(p)
	w.at += int64(n)
	w.bar.Set(w.at)
	return n, err
}

// Seek implements [io.Seeker].
func (w *watchedReader) Seek(offset int64, whence int) (at int64, err error) {
	w.at, err = w.Seeker.Seek(offset, whence)
	return w.at, err
}

// CopyFile writes the content of a file to w, and shows the progress on a terminal.
func CopyFile(w io.Writer, content *apiclient.Download, errs io.Writer) error {
	bar := output.NewProgress(errs, "downloading")
	bar.Begin(content.Size)
	defer bar.End()
	_, err := io.Copy(w, &watchedReader{Reader: content, bar: bar})
	return err
}
