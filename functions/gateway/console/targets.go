package console

import (
	"net/http"

	"github.com/auroramesh/auroramesh/internal/admin"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/function"
)

func (k *Console) showTargets(w http.ResponseWriter, r *http.Request, done result) {
	all, err := call(r.Context(), k, ask.NotificationTargets, ask.None{})
	showSettings(k, w, r, settingsPage{name: "targets", title: "Notifications", result: done}, all, err)
}

// test returns the action that tests a source or a target.
func (k *Console) test(e function.Endpoint[admin.Named, admin.TestResult]) func(*http.Request) result {
	return func(r *http.Request) result {
		t, err := callFor(r.Context(), k, trialTimeout, e, admin.Named{Name: r.PathValue("name")})
		if !t.Works {
			return result{Failed: t.Text, err: err}
		}
		return result{Text: t.Text, Samples: t.Samples}
	}
}
