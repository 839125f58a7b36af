package console

import (
	"errors"
	"io"
	"mime/multipart"
	"net/http"
	"net/url"
	"strings"
	"unicode"

	"github.com/auroramesh/auroramesh/internal/sitelog/filetransfer"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	// FilesPath is the path of the downloads, without the SHA-256 of the file.
	FilesPath = "/files/"
	// EvidencePath is the path of the form that attaches a file to an alert.
	EvidencePath = "/alerts/evidence"

	// maxFormField is the maximum size of the other fields in a form with a file, in bytes.
	maxFormField = 64 << 10
	// maxFormFields is the maximum number of these fields.
	maxFormFields = 10
)

// fileLink is a file in a timeline.
type fileLink struct {
	Name, Size, Href, SHA256 string
	IsMissing                bool // the file is still at another site
}

func newFileLink(f federation.EvidenceBody) *fileLink {
	return &fileLink{
		Name: f.Name, Size: byteSize(f.Size), Href: FilesPath + f.SHA256 + "?name=" + url.QueryEscape(f.Name),
		SHA256: f.SHA256,
	}
}

// DownloadFailed shows why a file cannot be downloaded. If the cause is another site or the link to it, the page does
// not suggest that this site has failed.
func (k *Console) DownloadFailed(w http.ResponseWriter, r *http.Request, f *fault.Error) {
	if f.Code != fault.Unavailable || f.Cause != ask.FileNotFetched {
		k.Rejected(w, r, f)
		return
	}
	const title = "The file is still at another site"
	p := errorPage{Heading: title, Text: errorSentence(f) + " Try again later."}
	// An update would download the file.
	k.showStatic(w, r, f.Code.HTTPStatus(), "problem", title, p)
}

// attachFile uploads a file and attaches it to an alert or a case.
func (k *Console) attachFile(w http.ResponseWriter, r *http.Request) {
	const title = "Attach a file"
	fields, file, err := k.readFileForm(r)
	if id := fields.Get("case"); err == nil && id != "" {
		if err = k.appendCase(r.Context(), id, ask.CaseInput{Kind: federation.EntryEvidence, File: &file}); err == nil {
			http.Redirect(w, r, casePath(id, "evidence"), http.StatusSeeOther)
			return
		}
	} else if err == nil {
		input := ask.TimelineInput{
			Kind: federation.EntryEvidence, File: &file, ThisSiteOnly: fields.Get("this_site_only") != "",
		}
		_, err = call(r.Context(), k, ask.AppendTimeline, ask.NewTimelineEntry{AlertID: fields.Get("id"), Input: input})
	}
	if err != nil {
		k.showError(w, r, "outcome", title, err)
		return
	}
	k.showOutcome(w, r, title, outcomePage{Text: "File attached.", Back: backPath(fields.Get("back"))})
}

// readFileForm reads a form with the file "file" and its description "text". It stores the file while it arrives, so
// that a large file needs little memory.
func (k *Console) readFileForm(r *http.Request) (fields url.Values, file federation.EvidenceBody, err error) {
	fields = url.Values{}
	read := 0
	err = eachPart(r, func(part *multipart.Part) error {
		if part.FormName() == "file" && part.FileName() != "" {
			stored, err := filetransfer.Write(r.Context(), k.Bus, part)
			file.Name, file.SHA256, file.Size = fileName(part), stored.SHA256, stored.Size
			return err
		}
		if read++; read > maxFormFields {
			return fault.New(fault.TooLarge, "the form has more than %d fields", maxFormFields)
		}
		value, err := io.ReadAll(io.LimitReader(part, maxFormField+1))
		if err != nil {
			return damagedForm(err)
		}
		if len(value) > maxFormField {
			return fault.New(fault.TooLarge, "the field %q has more than %s: use at most %s characters", part.FormName(),
				byteSize(maxFormField), count(federation.MaxNote))
		}
		fields.Add(part.FormName(), string(value))
		return nil
	})
	if err != nil {
		return nil, file, err
	}
	if file.SHA256 == "" {
		return nil, file, fault.New(fault.Invalid, "choose a file")
	}
	file.Text = strings.TrimSpace(fields.Get("text"))
	return fields, file, nil
}

// eachPart calls f for each part of a form with files, while the parts arrive.
func eachPart(r *http.Request, f func(*multipart.Part) error) error {
	form, err := r.MultipartReader()
	if err != nil {
		return damagedForm(err)
	}
	for {
		part, err := form.NextPart()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return damagedForm(err)
		}
		if err := f(part); err != nil {
			return err
		}
	}
}

func damagedForm(err error) error {
	return fault.New(fault.Malformed, "the form is incomplete: %v", err)
}

// fileName returns the name of an uploaded file without its folder and without invisible characters.
func fileName(part *multipart.Part) string {
	name := part.FileName()
	name = name[strings.LastIndexByte(name, '\\')+1:] // a path of Windows
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return -1
		}
		return r
	}, name)
}
