package console

import (
	"net/http"

	"github.com/auroramesh/auroramesh/internal/admin"
	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// targetsPage lists the targets of notifications.
type targetsPage struct {
	ask.TargetList
	Sensors []string
}

func (k *Console) showTargets(w http.ResponseWriter, r *http.Request, done result) {
	all, err := call(r.Context(), k, ask.NotificationTargets, ask.None{})
	if fault.Is(err, fault.Unavailable) { // the function may run, but have no valid file
		known, errKnown := call(r.Context(), k, problems.KnownTo(ask.NotificationTargets.Function), ask.None{})
		if errKnown == nil && len(known) > 0 && known[0].Kind == problems.TargetsFile {
			all.Warnings = []string{known[0].Title + ". " + known[0].Detail + " " + upperFirst(err.Error()) + "."}
			err = nil
		}
	}
	page := settingsPage{name: "targets", title: "Notifications", result: done}
	showSettings(k, w, r, page, targetsPage{all, k.knownSensors(r).All}, err)
}

// test returns the action that tests a source or a target.
func (k *Console) test(e ask.Endpoint[admin.Named, admin.TestResult]) func(*http.Request) result {
	return func(r *http.Request) result {
		t, err := callFor(r.Context(), k, trialTimeout, e, admin.Named{Name: r.PathValue("name")})
		if !t.Works {
			return result{Failed: t.Text, err: err}
		}
		return result{Text: t.Text, Samples: t.Samples}
	}
}
