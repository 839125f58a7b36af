package console

import (
	"net/http"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/internal/admin"
	"github.com/auroramesh/auroramesh/internal/alert/sensorname"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// gatesPage lists the gates of all peers.
type gatesPage struct {
	ask.SharingOverview
	MayChange bool
}

func (k *Console) showGates(w http.ResponseWriter, r *http.Request, done result) {
	p, _ := access.PrincipalOf(r.Context())
	all, err := call(r.Context(), k, ask.SharingGates, ask.None{})
	page := settingsPage{name: "gates", title: "Sharing", result: done}
	showSettings(k, w, r, page, gatesPage{all, p.May(access.SharingWrite)}, err)
}

// gatePage is the form for one gate. Only its preview has the button that saves it.
type gatePage struct {
	ask.GateChange
	Sensors  []sensorList
	IOCTypes []choice
	Preview  *ask.GatePreview
}

// sensorList is a list of sensors in a gate: a box for each known name, and a field for other names.
type sensorList struct {
	Name, Label, Hint string
	Known             []choice
	Others            []string
}

func newSensorList(name, label, hint string, chosen, known []string) sensorList {
	l := sensorList{Name: name, Label: label, Hint: hint}
	for _, sensor := range known {
		l.Known = append(l.Known, choice{Value: sensor, Selected: slices.Contains(chosen, sensor)})
	}
	l.Others = slices.DeleteFunc(slices.Clone(chosen), func(sensor string) bool { return slices.Contains(known, sensor) })
	return l
}

// readGate returns the gate that a parsed form describes.
func readGate(r *http.Request) ask.GateChange {
	lines := func(name string) []string {
		all, _ := valueLines(strings.Join(r.Form[name], "\n"))
		return all
	}
	c := ask.GateChange{Gate: federation.GateSetting{
		MinSeverity: federation.Severity(r.Form.Get("min_severity")), Sources: lines("sources"),
		ExceptSources: lines("except_sources"),
	}}
	c.Peer, c.Direction = federation.SiteID(r.PathValue("peer")), federation.Direction(r.PathValue("direction"))
	for _, t := range r.Form["strip_iocs"] {
		c.Gate.StripIOCs = append(c.Gate.StripIOCs, federation.IOCType(t))
	}
	return c
}

func (k *Console) showGate(w http.ResponseWriter, r *http.Request) {
	isPreview := r.FormValue("preview") != ""
	p, page := gatePage{GateChange: readGate(r)}, settingsPage{name: "gate", title: "Sharing"}
	err := p.GateOf.Validate()
	if err == nil && isPreview {
		var preview ask.GatePreview
		if preview, page.err = call(r.Context(), k, admin.PreviewGate, p.GateChange); page.err == nil {
			p.Preview = &preview
		}
	} else if err == nil {
		var all ask.SharingOverview
		all, err = call(r.Context(), k, ask.SharingGates, ask.None{})
		for _, g := range all.Gates {
			if g.Peer == p.Peer && g.Direction == p.Direction {
				p.Gate = admin.GateSetting(g)
			}
		}
	}
	for _, t := range federation.IOCTypes() {
		p.IOCTypes = append(p.IOCTypes, choice{Value: string(t), Selected: slices.Contains(p.Gate.StripIOCs, t)})
	}
	known := sensorname.OfDirection(k.knownSensors(r), p.Direction)
	p.Sensors = []sensorList{
		newSensorList("sources", "Only these sensors", "Without any name, all sensors pass.", p.Gate.Sources, known),
		newSensorList("except_sources", "Never these sensors", "", p.Gate.ExceptSources, known),
	}
	page.fields = gateFields(p.Gate)
	showSettings(k, w, r, page, p, err)
}

func gateFields(g federation.GateSetting) []formField {
	severities := []choice{{Name: "As the default gate"}}
	for _, s := range federation.Severities() {
		severities = append(severities, choice{Value: string(s), Name: capitalise(string(s))})
	}
	return []formField{
		{Name: "min_severity", Label: "Lowest severity", Place: "alone",
			Options: optionsOf(string(g.MinSeverity), severities...)},
	}
}

func (k *Console) saveGate(w http.ResponseWriter, r *http.Request) {
	var err error = fault.New(fault.Malformed, "invalid form data")
	if r.PostForm.Has("min_severity") { // an empty request must not reset the gate
		_, err = callFor(r.Context(), k, trialTimeout, ask.SetGate, readGate(r))
	}
	if err != nil {
		k.showError(w, r, "gate", "Sharing", err)
		return
	}
	http.Redirect(w, r, "/settings/sharing", http.StatusSeeOther)
}
