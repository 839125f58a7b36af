package console

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/auroramesh/auroramesh/functions/gateway/internal/audittrail"
	"github.com/auroramesh/auroramesh/internal/kit/badfield"
	"github.com/auroramesh/auroramesh/shared/ask"
)

// retryTimeout limits a call that retries a dead letter. It is longer than the timeout of the function that handles the
// call.
const retryTimeout = 14 * time.Second

// handleDeadLetter retries or deletes a dead letter. If a retry fails, the page shows the reason, and the dead letter
// is not deleted.
func (k *Console) handleDeadLetter(w http.ResponseWriter, r *http.Request) {
	const title = "Dead letter"
	id, err := ask.ParseDeadLetterID(r.PostForm.Get("id"))
	if err != nil {
		k.showError(w, r, "outcome", title, err)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), retryTimeout)
	defer cancel()
	p := outcomePage{Back: "/deliveries"}
	switch action := r.PostForm.Get("do"); action {
	case "retry":
		_, err = audittrail.Ask(ctx, k.Bus, k.Site.ID, ask.RetryDeadLetter, id)
		p.Text = fmt.Sprintf("Dead letter %d was processed.", id.ID)
	case "drop":
		_, err = audittrail.Ask(ctx, k.Bus, k.Site.ID, ask.DropDeadLetter, id)
		p.Text = fmt.Sprintf("Dead letter %d was deleted.", id.ID)
	default:
		err = badfield.Error("invalid form data", "do", action, "retry or drop")
	}
	if err != nil {
		p.Text = fmt.Sprintf("Dead letter %d is unchanged.", id.ID)
		p.Failed = []ask.AlertUpdated{{ID: fmt.Sprint(id.ID), Problem: k.errorText(r, err)}}
	}
	k.showStatic(w, r, http.StatusOK, "outcome", title, p)
}
