package console

import (
	"cmp"
	"net/url"
	"time"

	"github.com/auroramesh/auroramesh/shared/ask"
)

// exportHref returns the path of a file with all alerts that the queue page shows for a request.
func exportHref(r ask.WorkRequest, format string) string {
	q := url.Values{}
	for name, value := range map[string]string{
		"q": r.Text, "severity": string(r.Severity), "status": cmp.Or(string(r.State), string(r.Status)),
		"owner": r.Owner, "origin": r.Origin,
	} {
		if value != "" {
			q.Set(name, value)
		}
	}
	if !r.Since.IsZero() {
		q.Set("since", r.Since.UTC().Format(time.RFC3339))
	}
	q.Set("format", format)
	return "/api/v1/alerts/export?" + q.Encode()
}
