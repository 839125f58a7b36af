package console

import (
	"net/http"

	"github.com/auroramesh/auroramesh/internal/admin"
	"github.com/auroramesh/auroramesh/internal/alert/sensorname"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
)

// knownSensors returns the names of sensors that a page offers. It returns none if the reader may not read alerts, or
// if the request fails, because the page works without them.
func (k *Console) knownSensors(r *http.Request) sensorname.Known {
	if p, _ := access.PrincipalOf(r.Context()); !p.May(access.AlertsRead) {
		return sensorname.Known{}
	}
	known, err := call(r.Context(), k, admin.KnownSensors, ask.None{})
	if err != nil {
		k.OnInternalError(r.Context(), err)
	}
	return known
}
