package console

import (
	"cmp"
	"net/http"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/badfield"
	"github.com/auroramesh/auroramesh/internal/kit/period"
	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// problemsPage lists all problems. The one with the ID Marking has the form that marks it as known.
type problemsPage struct {
	Trouble []trouble
	Marking string
}

func (k *Console) showProblems(w http.ResponseWriter, r *http.Request, done result) {
	p := problemsPage{Marking: cmp.Or(r.FormValue("mark"), r.PathValue("id"))}
	for _, found := range k.problems(r.Context()) {
		p.Trouble = append(p.Trouble, newTrouble(found, k.Now()))
	}
	if done.Text != "" && done.err == nil {
		p.Marking = ""
	}
	showSettings(k, w, r, settingsPage{"problems", "Problems", done, []formField{
		{Name: "reason", Label: "Reason", Value: r.PostForm.Get("reason"), Max: federation.MaxReason},
		{Name: "until", Label: "For at most", Options: optionsOf(cmp.Or(r.PostForm.Get("until"), "1d"),
			choice{Value: "4h", Name: "4 hours"}, choice{Value: "1d", Name: "1 day"}, choice{Value: "7d", Name: "7 days"},
			choice{Value: "30d", Name: "30 days"})},
	}}, p, nil)
}

func (k *Console) markProblem(r *http.Request) result {
	d, ok := period.Parse(r.PostForm.Get("until"), federation.MaxKnownDays*24*time.Hour)
	if !ok {
		return result{err: badfield.Error("invalid form data",
			"until", r.PostForm.Get("until"), "a period of at most 30 days, such as 4h")}
	}
	mark := federation.ProblemMark{Reason: r.PostForm.Get("reason"), Until: k.Now().Add(d).UTC().Truncate(time.Second)}
	p, err := call(r.Context(), k, problems.Mark, problems.Marking{ID: r.PathValue("id"), Mark: mark})
	return result{Text: "Marked as known: " + p.Title + ".", err: err}
}

func (k *Console) unmarkProblem(r *http.Request) result {
	p, err := call(r.Context(), k, problems.Unmark, problems.Marking{ID: r.PathValue("id")})
	return result{Text: "Needs attention again: " + p.Title + ".", err: err}
}
