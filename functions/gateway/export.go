package gateway

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"reflect"
	"slices"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/auroramesh/auroramesh/internal/alert/alertcsv"
	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/alert/siemformat"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const exportPath = alertsPath + "/export"

// exportFormat is a file format of an export.
type exportFormat struct {
	name, mediaType, extension string
	open                       openExport
}

// openExport begins a file.
type openExport func(w io.Writer, of exportSource) (alertWriter, error)

// exportSource describes the site whose alerts are exported.
type exportSource struct {
	federation.Identity
	results federation.ResultColumns
}

// alertWriter writes alerts to a file.
type alertWriter interface {
	Write(federation.Alert) error
	// Flush writes the end of the file.
	Flush() error
}

var exportFormats = []exportFormat{
	{"csv", "text/csv; charset=utf-8", "csv", func(w io.Writer, site exportSource) (alertWriter, error) {
		return alertcsv.NewWriter(w, site.Name, site.results)
	}},
	{"json", "application/json", "json", func(w io.Writer, _ exportSource) (alertWriter, error) {
		return &jsonWriter{w: w, separator: "[\n", next: ",\n", end: "\n]\n", empty: "[]\n"}, nil
	}},
	{"ndjson", "application/x-ndjson", "ndjson", func(w io.Writer, _ exportSource) (alertWriter, error) {
		return &jsonWriter{w: w, next: "\n", end: "\n"}, nil
	}},
	{"ocsf", "application/x-ndjson", "ocsf.ndjson", linesOf(siemformat.WriteOCSF)},
	{"cef", "text/plain; charset=utf-8", "cef", linesOf(siemformat.WriteCEF)},
}

// lineWriter writes each alert as one line.
type lineWriter struct {
	w     io.Writer
	site  federation.SiteID
	write writeLine
}

type writeLine func(io.Writer, federation.Alert, federation.SiteID) error

func linesOf(write writeLine) openExport {
	return func(w io.Writer, site exportSource) (alertWriter, error) {
		return lineWriter{w, site.ID, write}, nil
	}
}

// Write implements alertWriter.
func (l lineWriter) Write(a federation.Alert) error { return l.write(l.w, a, l.site) }

// Flush implements alertWriter.
func (lineWriter) Flush() error { return nil }

// jsonWriter writes each alert as JSON on a line of its own.
type jsonWriter struct {
	w               io.Writer
	separator       string // before the next alert
	next            string // separator after the first alert
	end, empty      string
	containsAnAlert bool
}

// Write implements alertWriter.
func (j *jsonWriter) Write(a federation.Alert) error {
	data, err := federation.Marshal(a)
	if err != nil {
		return fmt.Errorf("encoding the alert %s: %w", a.ID, err)
	}
	if _, err := io.WriteString(j.w, j.separator); err != nil {
		return err
	}
	j.separator, j.containsAnAlert = j.next, true
	_, err = j.w.Write(data)
	return err
}

// Flush implements alertWriter.
func (j *jsonWriter) Flush() error {
	end := j.end
	if !j.containsAnAlert {
		end = j.empty
	}
	_, err := io.WriteString(j.w, end)
	return err
}

func (g *gateway) registerExport(api huma.API) {
	op := operation(http.MethodGet, exportPath, "export-alerts", tagAlerts, "Export alerts",
		"Streams all alerts that match the filters, newest first, without their raw logs. CSV is for "+
			"spreadsheets: it starts with a byte order mark, and an apostrophe precedes each character that a spreadsheet could "+
			"run as a formula. JSON is an array with one alert per line; NDJSON has the same lines without the brackets and "+
			"commas. OCSF (Detection Findings) and CEF are for SIEM systems, with one alert per line. If the export fails after its start, the connection ends without the end of the response.")
	alert := api.OpenAPI().Components.Schemas.Schema(reflect.TypeFor[federation.Alert](), true, "")
	text := &huma.Schema{Type: huma.TypeString}
	op.Responses = map[string]*huma.Response{"200": {
		Description: "The alerts as a file",
		Headers: map[string]*huma.Param{"Content-Disposition": {
			Description: "The name of the file, with the site and the date", Schema: text,
		}},
		Content: map[string]*huma.MediaType{
			"text/csv":             {Schema: text},
			"application/json":     {Schema: &huma.Schema{Type: huma.TypeArray, Items: alert}},
			"application/x-ndjson": {Schema: text},
			"text/plain":           {Schema: text},
		},
	}}
	type input struct {
		query.Filter
		format string
	}
	registerTyped(api, op, func(in *input) []binding {
		return append(filterBindings(&in.Filter), bind(&in.format, inQuery("format", "Format of the file",
			&huma.Schema{Type: huma.TypeString, Enum: []any{"csv", "json", "ndjson", "ocsf", "cef"}, Default: "csv"})))
	}, func(ctx context.Context, in input) (*huma.StreamResponse, error) {
		request := ask.ExportRequest{Query: in.String(), Me: readerName(ctx)}
		if err := cmp.Or(in.List().Validate(), request.Validate()); err != nil {
			return nil, err
		}
		first, err := call(ctx, g, ask.ExportAlerts, request) // so that an error has its own status
		if err != nil {
			return nil, err
		}
		format := exportFormats[max(slices.IndexFunc(exportFormats, func(f exportFormat) bool {
			return f.name == in.format
		}), 0)]
		g.recordAlerts(ctx, format, request, exported{}.add(first))
		return &huma.StreamResponse{Body: func(ctx huma.Context) {
			r, w := humago.Unwrap(ctx)
			g.serveExport(w, r, format, request, first)
		}}, nil
	})
}

// serveExport writes an export, whose first part has been read already. It holds only one part in memory.
func (g *gateway) serveExport(w http.ResponseWriter, r *http.Request, f exportFormat, request ask.ExportRequest,
	part ask.ExportPage) {
	name := fmt.Sprintf("alerts-%s-%s.%s", g.site.ID, g.now().UTC().Format(time.DateOnly), f.extension)
	w.Header().Set("Content-Type", f.mediaType)
	w.Header().Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": name}))
	w.WriteHeader(http.StatusOK)
	if r.Method == http.MethodHead {
		return
	}
	rc := http.NewResponseController(w)
	// so that the client sees the start of the response even if it fails soon; the next write reports an error
	_ = rc.Flush()
	if err := g.writeExport(r.Context(), slowClientGuard{w, rc}, f, request, part); err != nil {
		if r.Context().Err() == nil {
			setCause(r.Context(), err)
		}
		panic(http.ErrAbortHandler) // the client must notice that the file is not complete
	}
}

func (g *gateway) writeExport(ctx context.Context, w io.Writer, f exportFormat, request ask.ExportRequest,
	part ask.ExportPage) error {
	buffered := bufio.NewWriterSize(w, 64<<10)
	file, err := f.open(buffered, exportSource{g.site, part.Columns})
	if err != nil {
		return err
	}
	all := exported{}.add(part)
	if all.isPartial { // the first record has only counted the first part
		defer func() { g.recordAlerts(ctx, f, request, all) }()
	}
	for {
		for _, a := range part.Items {
			if err := file.Write(a); err != nil {
				return err
			}
		}
		if part.Next.IsZero() {
			break
		}
		request.After = part.Next
		if part, err = call(ctx, g, ask.ExportAlerts, request); err != nil {
			return fmt.Errorf("reading the next alerts: %w", err)
		}
		all = all.add(part)
	}
	if err := file.Flush(); err != nil {
		return err
	}
	return buffered.Flush()
}

// slowClientGuard fails if the client accepts no data for [writeTimeout]. This replaces the time limit of a response.
// Between two writes there is no deadline; see [eventWriter.write].
type slowClientGuard struct {
	w  io.Writer
	rc *http.ResponseController
}

// Write implements io.Writer.
func (s slowClientGuard) Write(p []byte) (int, error) {
	if err := s.setDeadline(time.Now().Add(writeTimeout)); err != nil {
		return 0, err
	}
	n, err := s.w.Write(p)
	if err != nil {
		return n, fmt.Errorf("writing to the client: %w", err)
	}
	return n, s.setDeadline(time.Time{})
}

func (s slowClientGuard) setDeadline(at time.Time) error {
	if err := s.rc.SetWriteDeadline(at); err != nil && !errors.Is(err, http.ErrNotSupported) {
		return fmt.Errorf("setting the write deadline: %w", err)
	}
	return nil
}
