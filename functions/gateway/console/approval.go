package console

import (
	"net/http"
	"strings"

	"github.com/auroramesh/auroramesh/internal/kit/textutil"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// approvalPage compares the newest release of an own function with the accepted one.
type approvalPage struct {
	ask.ReleaseReview
	Version string
	// Reason says why no approval is possible or needed. It is empty if the release waits for one.
	Reason string
	Rights string
	Rows   []releaseFileRow
}

type releaseFileRow struct {
	ask.ReleaseFile
	Link  *fileLink
	Lines []diffLine
}

// diffLine is a line of a unified diff. Mark is its first character.
type diffLine struct{ Mark, Text string }

func newApprovalPage(r ask.ReleaseReview) approvalPage {
	p := approvalPage{
		ReleaseReview: r, Version: r.Release.Version(), Rights: strings.Join(textutil.Strings(r.Function.Allow), ", "),
	}
	if r.Release.State == federation.ReleaseRunning {
		p.Reason = "This version is approved. The runners switch to it within seconds"
	} else if r.Release.State != federation.ReleaseWaiting {
		reason, _ := r.Release.Advice(r.Function)
		p.Reason = "Nothing to approve: " + reason
	}
	for _, f := range r.Files {
		row := releaseFileRow{ReleaseFile: f}
		row.Link = newFileLink(federation.EvidenceBody{Name: f.Path, SHA256: f.SHA256, Size: f.Size})
		_, hunks, _ := strings.Cut(f.Diff, "\n@@")
		if hunks != "" {
			for line := range strings.Lines("@@" + hunks) {
				row.Lines = append(row.Lines, diffLine{Mark: line[:1], Text: strings.TrimSuffix(line, "\n")})
			}
		}
		p.Rows = append(p.Rows, row)
	}
	return p
}

const approvalTitle = "Review a release"

func (k *Console) showApproval(w http.ResponseWriter, r *http.Request) {
	name := ask.FunctionName{Name: r.PathValue("name")}
	if err := name.Validate(); err != nil {
		k.showError(w, r, "approval", approvalTitle, err)
		return
	}
	review, err := call(r.Context(), k, ask.ReviewRelease, name)
	if err != nil {
		k.showError(w, r, "approval", approvalTitle, err)
		return
	}
	// The page must not change while a person reads it.
	k.showStatic(w, r, http.StatusOK, "approval", approvalTitle, newApprovalPage(review))
}

func (k *Console) approveRelease(w http.ResponseWriter, r *http.Request) {
	a := ask.ReleaseApproval{Name: r.PathValue("name"), Digest: r.PostForm.Get("digest")}
	err := a.Validate()
	if err == nil {
		_, err = call(r.Context(), k, ask.ApproveRelease, a)
	}
	if err != nil {
		k.showError(w, r, "approval", approvalTitle, err)
		return
	}
	http.Redirect(w, r, "/functions/"+a.Name+"/approval", http.StatusSeeOther)
}
