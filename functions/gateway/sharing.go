package gateway

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/auroramesh/auroramesh/internal/admin"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	gatesPath = "/api/v1/sharing/gates"
	gatePath  = gatesPath + "/{peer}/{direction}"
)

func (g *gateway) registerSharing(api huma.API) {
	op := operation(http.MethodPost, "/api/v1/sharing/preview", "preview-sharing", tagAlerts,
		"Preview the sharing of an alert",
		"Returns, for each known peer, whether its gate would let the alert pass, which rule decides, and which types "+
			"of IOC would be removed. Nothing is stored or shared. A duplicate of a stored alert is never shared "+
			"again, even if the preview admits it.")
	forwardBody(g, api, op, ask.PreviewSharing, map[string]*huma.Example{
		"kept": {Summary: "An alert that is not shared", Value: map[string]any{
			"title": "Insider under watch", "severity": "critical", "tlp": "red", "source": "edr",
		}},
	})

	op = operation(http.MethodGet, gatesPath, "list-sharing-gates", tagMesh, "List sharing gates",
		"Returns the effective gates of each peer in both directions, for peers that are known or have a gate of their "+
			"own. Fields that are not set for a peer have the value of the default gate.")
	forwardEmpty(g, api, op, ask.SharingGates)

	op = operation(http.MethodPut, gatePath, "set-sharing-gate", tagMesh, "Replace the gate of a peer",
		"Replaces the whole gate of one peer in one direction. An absent field gets the value of the default gate; use "+
			"PATCH to change single fields. After the response, no alert leaves that the gate rejects. You can set a "+
			"gate before the site knows the peer. An inbound gate decides on the alerts of the peer when they arrive; "+
			"rejected alerts are not stored.")
	op.Parameters = gateParams()
	registerBody(api, op, func(ctx context.Context, in *body[federation.GateSetting]) (*answer[ask.PeerGate], error) {
		change := ask.GateChange{GateOf: in.gate(), Gate: in.Value}
		return reply(callValid(ctx, g, ask.SetGate, change))
	}, map[string]*huma.Example{
		"all": {
			Summary: "Only critical alerts, no alerts of the honeypot, no IP addresses",
			Value: federation.GateSetting{
				MinSeverity: federation.Critical, ExceptSources: []string{"honeypot"},
				StripIOCs: []federation.IOCType{federation.IP},
			},
		},
	})

	op = operation(http.MethodPatch, gatePath, "update-sharing-gate", tagMesh, "Change the gate of a peer",
		"Changes single fields of the gate of one peer in one direction. A field that is absent or null keeps its "+
			"value. An empty value, such as [], clears the field, so that the default gate applies. A list replaces the "+
			"whole list.")
	op.Parameters = gateParams()
	registerBody(api, op, func(ctx context.Context, in *body[federation.GatePatch]) (*answer[ask.PeerGate], error) {
		update := ask.GateUpdate{GateOf: in.gate(), Patch: in.Value}
		return reply(callValid(ctx, g, ask.UpdateGate, update))
	}, map[string]*huma.Example{
		"add": {
			Summary: "Also remove IP addresses and keep all other fields",
			Value:   federation.GatePatch{StripIOCs: &[]federation.IOCType{federation.IP}},
		},
		"clear": {
			Summary: "Share alerts of all sources again",
			Value:   federation.GatePatch{Sources: &[]string{}, ExceptSources: &[]string{}},
		},
	})

	op = operation(http.MethodPost, gatePath+"/preview", "preview-sharing-gate", tagMesh, "Preview a gate",
		"Compares a whole new gate with the present one on the newest stored alerts. Nothing is changed.")
	op.Parameters = gateParams()
	registerBody(api, op,
		func(ctx context.Context, in *body[federation.GateSetting]) (*answer[ask.GatePreview], error) {
			return reply(call(ctx, g, admin.PreviewGate, ask.GateChange{GateOf: in.gate(), Gate: in.Value}))
		}, map[string]*huma.Example{
			"critical": {Summary: "Only critical alerts", Value: federation.GateSetting{MinSeverity: federation.Critical}},
		})

	op = operation(http.MethodDelete, gatePath, "reset-sharing-gate", tagMesh, "Reset the gate of a peer",
		"Resets the gate of one peer in one direction to the default gate and returns it. If the peer has no gate of its "+
			"own, nothing changes.", http.StatusForbidden)
	op.Parameters = gateParams()
	huma.Register(api, op, func(ctx context.Context, in *params) (*answer[ask.PeerGate], error) {
		of := in.gate()
		return reply(callValid(ctx, g, ask.ResetGate, of))
	})
}

// gateParams returns the parameters that identify a gate.
func gateParams() []*huma.Param {
	return []*huma.Param{
		siteInPath("peer", "ID of the peer"),
		{
			Name: "direction", In: "path", Required: true,
			Description: "outbound: alerts to the peer; inbound: alerts from the peer",
			Schema: &huma.Schema{
				Type: huma.TypeString, Enum: enumOf([]federation.Direction{federation.Outbound, federation.Inbound}),
			},
		},
	}
}

// gate returns the values of [gateParams].
func (p params) gate() ask.GateOf {
	return ask.GateOf{Peer: federation.SiteID(p.text("peer")), Direction: federation.Direction(p.text("direction"))}
}
