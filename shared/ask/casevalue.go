package ask

import (
	"cmp"

	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Endpoints for the IOCs and assets of cases.
var (
	CaseValues = Endpoint[CaseID, federation.CaseValues]{
		Function: "timeline", Name: "casevalues", Doc: "return the IOCs and assets of a case, and the related cases",
	}
	WatchCase = Endpoint[CaseWatch, IndicatorsAdded]{
		Function: Indicators, Name: "case", Doc: "add the IOCs of a case as indicators",
	}
)

// CaseWatch is a request to add IOCs of a case as indicators.
type CaseWatch struct {
	CaseID
	Input CaseIndicators `json:"input"`
}

// CaseIndicators selects the IOCs of a case that become indicators. Active indicators of this site stay as they are.
type CaseIndicators struct {
	// Values are IOCs of the case. Default: all but assets, user agents, and internal addresses and names.
	Values []string `json:"values,omitempty"`
	// Reason is for all sites. The default names the end of the ID, because the title is only for the participants.
	Reason  string `json:"reason,omitempty"`
	Confirm bool   `json:"confirm,omitempty"` // see [NewIndicators.Confirm]
}

// Validate returns an error for too many values and for a reason that is too long.
func (n CaseIndicators) Validate() error {
	var wrong fault.Fields
	if len(n.Values) > MaxIndicators {
		wrong.Add("values", itoa(len(n.Values))+" values", "at most "+itoa(MaxIndicators)+" values")
	}
	if !validText(n.Reason, federation.MaxIndicatorReason) {
		wrong.Add("reason", n.Reason, "at most "+itoa(federation.MaxIndicatorReason)+" characters"+lengthOf(n.Reason))
	}
	return wrong.Err("the indicators are not valid")
}

// Validate returns the errors of [CaseID] and [CaseIndicators].
func (w CaseWatch) Validate() error { return cmp.Or(w.CaseID.Validate(), w.Input.Validate()) }

// maxChangedValues is the highest number of values that one request adds to a case or removes from it.
const maxChangedValues = 100

// checkValues adds the values that a case cannot have, and reports whether the input has any values.
func (n CaseInput) checkValues(wrong *fault.Fields) bool {
	total := len(n.AddValues) + len(n.RemoveValues)
	if total > maxChangedValues {
		wrong.Add("add_values", itoa(total)+" values", "at most "+itoa(maxChangedValues)+" added and removed values")
		return true
	}
	if total > 0 && n.Kind != federation.EntryNote {
		wrong.Add("kind", string(n.Kind), "note, to add or remove values")
	}
	for _, v := range n.AddValues {
		switch kind, _, err := (IndicatorInput{Type: v.Type, Value: v.Value}).Read(); {
		case err != nil:
			*wrong = append(*wrong, fault.Of(err).Fields...)
		case kind == federation.Technique:
			wrong.Add("value", v.Value, "an IOC or an asset")
		}
	}
	return total > 0
}
