package gateway

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/auroramesh/auroramesh/shared/ask"
)

const (
	lettersPath = "/api/v1/deadletters"
	letterPath  = "/api/v1/deadletters/{id}"
)

func (g *gateway) registerDeadLetters(api huma.API) {
	op := operation(http.MethodGet, lettersPath, "list-dead-letters", tagLetters, "List dead letters",
		"Returns the messages that functions of this site could not process, newest first, with the reasons.")
	op.Parameters = listParams()
	huma.Register(api, op, func(ctx context.Context, in *params) (*answer[ask.List[ask.DeadLetter]], error) {
		return replyList(call(ctx, g, ask.ListDeadLetters, in.listPage()))
	})
	registerLetter(g, api, ask.GetDeadLetter, operation(http.MethodGet, letterPath, "get-dead-letter", tagLetters,
		"Show a dead letter", "Returns a dead letter with the first 131072 bytes of its payload as text.",
		http.StatusNotFound))
	registerLetter(g, api, ask.RetryDeadLetter, operation(http.MethodPost, letterPath+"/retry", "retry-dead-letter",
		tagLetters, "Retry a dead letter",
		"Passes the message to its function again. If the function processes it, the dead letter is deleted and returned. "+
			"If it fails again, the dead letter stays unchanged and the problem states the reason.",
		http.StatusForbidden, http.StatusNotFound, http.StatusConflict))
	registerLetter(g, api, ask.DropDeadLetter, operation(http.MethodDelete, letterPath, "drop-dead-letter", tagLetters,
		"Delete a dead letter", "Deletes a dead letter permanently and returns it.",
		http.StatusForbidden, http.StatusNotFound))
}

// registerLetter registers an operation that calls an endpoint with the ID of a dead letter.
func registerLetter[T any](g *gateway, api huma.API, e ask.Endpoint[ask.DeadLetterID, T], op huma.Operation) {
	op.Parameters = []*huma.Param{{
		Name: "id", In: "path", Required: true, Description: "ID of the dead letter at this site",
		Schema: &huma.Schema{Type: huma.TypeInteger, Minimum: new(1.0)},
	}}
	huma.Register(api, op, func(ctx context.Context, in *params) (*answer[T], error) {
		id, err := ask.ParseDeadLetterID(in.text("id"))
		if err != nil {
			return nil, err
		}
		return reply(call(ctx, g, e, id))
	})
}
