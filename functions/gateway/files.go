package gateway

import (
	"cmp"
	"context"
	"errors"
	"io"
	"mime"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/auroramesh/auroramesh/internal/admin/activity"
	"github.com/auroramesh/auroramesh/internal/sitelog/filetransfer"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	filesPath = "/api/v1/files"

	// uploadSilence is the time after which an upload ends if the client sends nothing. uploadTimeout limits the whole
	// upload.
	uploadSilence = 30 * time.Second
	uploadTimeout = time.Hour
	// storeTime is the time for storing the last part of an upload and for the response.
	storeTime = time.Minute

	exampleSHA256 = "9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08"
)

// slowBody is the body of an upload, which may take long. While data arrives, it extends the time limits of the server.
type slowBody struct {
	io.ReadCloser
	control *http.ResponseController
	end     time.Time // of the whole upload
}

func newSlowBody(w http.ResponseWriter, r *http.Request) io.ReadCloser {
	return slowBody{r.Body, http.NewResponseController(w), time.Now().Add(uploadTimeout)}
}

// Read implements [io.Reader].
func (b slowBody) Read(p []byte) (int, error) {
	deadline := time.Now().Add(uploadSilence)
	if deadline.After(b.end) {
		deadline = b.end
	}
	err := errors.Join(b.control.SetReadDeadline(deadline), b.control.SetWriteDeadline(deadline.Add(storeTime)))
	if err != nil && !errors.Is(err, http.ErrNotSupported) {
		return 0, err
	}
	return b.ReadCloser.Read(p)
}

type uploadOutput struct {
	Location string `header:"Location" doc:"Path of the file"`
	Body     ask.File
}

func (g *gateway) registerFiles(api huma.API) {
	op := operation(http.MethodPost, filesPath, "upload-file", tagAlerts, "Upload a file",
		"Stores the body as a file and returns its SHA-256. To attach the file to an alert, add an entry of the kind evidence "+
			"to its timeline. A file that no entry names is deleted after a day.",
		http.StatusBadRequest, http.StatusRequestEntityTooLarge, http.StatusUnsupportedMediaType)
	op.DefaultStatus = http.StatusCreated
	huma.Register(api, op, func(ctx context.Context, in *rawInput) (*uploadOutput, error) {
		if err := checkUpload(in.http); err != nil {
			return nil, err
		}
		file, err := filetransfer.Write(ctx, g.bus, in.http.BodyReader())
		if err != nil {
			return nil, err
		}
		return &uploadOutput{filesPath + "/" + file.SHA256, file}, nil
	})
	registered(api, op.Method, op.Path).RequestBody = &huma.RequestBody{
		Required: true, Description: "The content of the file, at most " + strconv.Itoa(federation.MaxFile) + " bytes.",
		Content: map[string]*huma.MediaType{
			"application/octet-stream": {Schema: &huma.Schema{Type: huma.TypeString, Format: "binary"}},
		},
	}

	op = operation(http.MethodGet, filesPath+"/{sha256}", "download-file", tagAlerts, "Download a file",
		"Returns a file that is attached to an alert or a case. If the file is missing at this site, the site fetches it from "+
			"another one while it sends it. The last bytes follow only if the SHA-256 is right; otherwise the connection ends before "+
			"them. Files can contain malware, so browsers save and never show them. The audit log records each download.",
		http.StatusNotFound)
	op.Parameters = []*huma.Param{
		{
			Name: "sha256", In: "path", Required: true, Description: "SHA-256 of the file",
			Schema: &huma.Schema{Type: huma.TypeString, Pattern: "^[0-9a-f]{64}$"},
		},
		inQuery("name", "Name under which the client saves the file. By default, the SHA-256",
			textOf(federation.MaxFileName)),
	}
	op.Responses = fileResponse()
	huma.Register(api, op, func(_ context.Context, in *rawInput) (*huma.StreamResponse, error) {
		r, _ := humago.Unwrap(in.http)
		name := cmp.Or(in.text("name"), in.text("sha256"))
		file, err := g.openFile(r, in.text("sha256"), name)
		if err != nil {
			return nil, err
		}
		return g.download(file, name), nil
	})
}

// download returns the response of an operation that sends a file.
func (g *gateway) download(file *filetransfer.Reader, name string) *huma.StreamResponse {
	return &huma.StreamResponse{Body: func(ctx huma.Context) {
		r, w := humago.Unwrap(ctx)
		g.serveFile(w, r, file, name)
	}}
}

// fileResponse documents the response of an operation that returns a file.
func fileResponse() map[string]*huma.Response {
	text := &huma.Schema{Type: huma.TypeString}
	return map[string]*huma.Response{"200": {
		Description: "The content of the file",
		Headers: map[string]*huma.Param{
			"Content-Disposition": {Description: "attachment, with the name of the file", Schema: text},
			"Content-Length":      {Description: "Size of the file in bytes", Schema: &huma.Schema{Type: huma.TypeInteger}},
		},
		Content: map[string]*huma.MediaType{
			"application/octet-stream": {Schema: &huma.Schema{Type: huma.TypeString, Format: "binary"}},
		},
	}}
}

// checkUpload rejects bodies that contain a file in another form, which would be stored as it arrives.
func checkUpload(ctx huma.Context) error {
	var wrong fault.Fields
	if encoding := ctx.Header("Content-Encoding"); encoding != "" && encoding != "identity" {
		wrong.Add("Content-Encoding", encoding, "no encoding, because the site stores the body as it is")
	}
	if kind, _, _ := mime.ParseMediaType(ctx.Header("Content-Type")); strings.HasPrefix(kind, "multipart/") {
		wrong.Add("Content-Type", kind,
			"application/octet-stream with only the file as the body, for example curl --data-binary @FILE")
	}
	if len(wrong) > 0 {
		return &fault.Error{Code: fault.Unsupported, Message: "unsupported body format", Fields: wrong}
	}
	if size, err := strconv.ParseInt(ctx.Header("Content-Length"), 10, 64); err == nil && size > federation.MaxFile {
		return filetransfer.TooLarge()
	}
	return nil
}

// openFile returns a reader for a file, and records the download in the audit log.
func (g *gateway) openFile(r *http.Request, sum, name string) (*filetransfer.Reader, error) {
	if err := (federation.EvidenceBody{Name: name, SHA256: sum}).Validate(); err != nil {
		return nil, err
	}
	file, err := filetransfer.Open(r.Context(), g.bus, sum)
	if err != nil {
		return nil, err
	}
	return file, g.recordExport(r.Context(), activity.DownloadFile.Of(sum))
}

// serveFile sends a file as a download, which browsers never show.
func (g *gateway) serveFile(w http.ResponseWriter, r *http.Request, file *filetransfer.Reader, name string) {
	h := w.Header()
	h.Set("Content-Type", "application/octet-stream")
	h.Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": name}))
	h.Set("Content-Length", strconv.FormatInt(file.Size, 10))
	w.WriteHeader(http.StatusOK)
	if r.Method == http.MethodHead {
		return
	}
	if _, err := io.Copy(slowClientGuard{w, http.NewResponseController(w)}, file); err != nil {
		abortDownload(r, err)
	}
}

// abortDownload closes the connection, so that the client notices that its download is not complete.
func abortDownload(r *http.Request, cause error) {
	if r.Context().Err() == nil {
		setCause(r.Context(), cause)
	}
	panic(http.ErrAbortHandler)
}

// downloadPage is the download for people in the console, who get errors as a page.
func (g *gateway) downloadPage(w http.ResponseWriter, r *http.Request) {
	sum := r.PathValue("sha256")
	name := cmp.Or(r.URL.Query().Get("name"), sum)
	file, err := g.openFile(r, sum, name)
	if err != nil {
		g.console.DownloadFailed(w, r, fault.Of(err))
		return
	}
	g.serveFile(w, r, file, name)
}
