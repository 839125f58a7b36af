package apiclient

import (
	"context"
	"net/http"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// GatePreview compares a new gate with the present one.
type GatePreview = ask.GatePreview

// PreviewGate returns how a new gate would treat the newest alerts. It changes nothing.
func (c *Client) PreviewGate(ctx context.Context, of ask.GateOf, s federation.GateSetting) (GatePreview, error) {
	if err := of.Validate(); err != nil {
		return GatePreview{}, err
	}
	path := "/api/v1/sharing/gates/" + string(of.Peer) + "/" + string(of.Direction) + "/preview"
	return send[GatePreview](ctx, c, "previewing the gate", http.MethodPost, path, s)
}
