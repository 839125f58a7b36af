package console

import (
	"cmp"
	"net/http"
	"slices"

	"github.com/auroramesh/auroramesh/functions/internal/queueview"
	"github.com/auroramesh/auroramesh/internal/admin"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// assignMatching sets the owner of the next batch of matching alerts, for the script of the queue. The form fields
// replaces name the owners that the person has confirmed to replace.
func (k *Console) assignMatching(w http.ResponseWriter, r *http.Request, p matchingPage) {
	if !r.PostForm.Has("owner") && readerName(r) == "" {
		http.Redirect(w, r, "/person", http.StatusSeeOther)
		return
	}
	if err := k.assignBatch(r, &p); err != nil {
		p.Invalid = k.errorText(r, err)
	}
	p.IsStarted = true
	k.showMatchingForm(w, r, http.StatusOK, p)
}

func (k *Console) assignBatch(r *http.Request, p *matchingPage) error {
	input, errInput := readTimelineInput(r.PostForm)
	after, err := federation.ParseCursor("after", p.After)
	if err := cmp.Or(errInput, err); err != nil {
		return err
	}
	if p.Query == "" {
		return fault.New(fault.Invalid, "no alerts selected")
	}
	batch, err := call(r.Context(), k, queueview.NextBatch,
		ask.QueryRequest{Query: p.Query, Me: readerName(r), After: after})
	if err != nil {
		return err
	}
	for some := range slices.Chunk(batch.Items, ask.MaxUpdates) {
		ids := make([]string, len(some))
		for i, a := range some {
			ids[i] = a.ID
		}
		owner, err := k.checkOwner(r, input.Owner, admin.OwnerQuestion{AlertIDs: ids})
		if err != nil {
			return err
		}
		ids = slices.DeleteFunc(ids, func(id string) bool {
			p.Note = cmp.Or(owner.Alerts[id], p.Note, owner.Doubt)
			return owner.Alerts[id] != ""
		})
		var done admin.Assigned
		if len(ids) > 0 {
			if done, err = call(r.Context(), k, admin.AssignAll, admin.Assignments{
				AlertIDs: ids, Owner: *cmp.Or(input.Owner, new(readerName(r))), Replaces: r.PostForm["replaces"],
			}); err != nil {
				return err
			}
		}
		p.Changed, p.Failed, p.Done = p.Changed+done.Changed, p.Failed+len(some)-done.Changed-done.Unchanged, p.Done+len(some)
	}
	p.After = batch.Next.String()
	return nil
}
