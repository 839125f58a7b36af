package gateway

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/auroramesh/auroramesh/internal/admin/activity"
	"github.com/auroramesh/auroramesh/shared/access"
)

// routeActivities contains the words for each route that changes or exports something. A record has them if its request
// has reached no endpoint that package audittrail describes, for example because it was rejected.
var routeActivities = map[string]access.Activity{
	"POST /api/v1/alerts":                activity.RaiseAlert,
	"POST /api/v1/alerts/batch":          activity.RaiseAlert,
	"POST /api/v1/ingest":                activity.RaiseAlert,
	"POST /services/collector":           activity.RaiseAlert,
	"POST /services/collector/1.0":       activity.RaiseAlert,
	"POST /services/collector/event":     activity.RaiseAlert,
	"POST /services/collector/event/1.0": activity.RaiseAlert,
	"POST /services/collector/raw":       activity.RaiseAlert,
	"POST /services/collector/raw/1.0":   activity.RaiseAlert,
	"POST /api/v1/alerts/status":         activity.ChangeAlert,
	"PATCH /api/v1/alerts/{id}":          activity.ChangeAlert,
	"POST /api/v1/alerts/{id}/timeline":  activity.ChangeAlert,
	"POST /alerts/matching":              activity.ChangeAlert,
	"POST /alerts/status":                activity.ChangeAlert,
	"POST /alerts/timeline":              activity.ChangeAlert,
	"POST /alerts/{id}/edit":             activity.ChangeAlert,
	"GET /api/v1/alerts/export":          activity.ExportAlerts,
	"POST /api/v1/erasures":              activity.Erase,
	"POST /erasures":                     activity.Erase,
	"POST /api/v1/files":                 activity.UploadFile,
	"POST /alerts/evidence":              activity.UploadFile,
	"GET /api/v1/files/{sha256}":         activity.DownloadFile,
	"GET /files/{sha256}":                activity.DownloadFile,
	"POST /api/v1/mutes":                 activity.AddMuteRule,
	"POST /mutes":                        activity.AddMuteRule,
	"DELETE /api/v1/mutes/{id}":          activity.DeleteMuteRule,
	"POST /mutes/delete":                 activity.DeleteMuteRule,

	"POST /api/v1/cases":                 activity.OpenCase,
	"POST /cases":                        activity.OpenCase,
	"POST /api/v1/cases/{id}/timeline":   activity.ChangeCase,
	"POST /api/v1/cases/{id}/indicators": activity.ChangeCase,
	"POST /cases/{id}":                   activity.ChangeCase,
	"POST /cases/{id}/{form}":            activity.ChangeCase,
	"GET /cases/{id}/export":             activity.ExportCase,
	"POST /api/v1/indicators":            activity.AddIndicators,
	"POST /indicators":                   activity.AddIndicators,
	"POST /indicators/restore":           activity.AddIndicators,
	"POST /api/v1/indicators/import":     activity.ImportIndicators,
	"POST /api/v1/indicators/withdraw":   activity.WithdrawIndicators,
	"POST /indicators/withdraw":          activity.WithdrawIndicators,

	"PUT /api/v1/sharing/gates/{peer}/{direction}":    activity.SetGate,
	"POST /settings/sharing/{peer}/{direction}":       activity.SetGate,
	"PATCH /api/v1/sharing/gates/{peer}/{direction}":  activity.SetGate,
	"DELETE /api/v1/sharing/gates/{peer}/{direction}": activity.ResetGate,
	"POST /api/v1/policy":                             activity.PublishPolicy,
	"POST /policy":                                    activity.PublishPolicy,

	"POST /sign-in":                           activity.SignIn,
	"GET /sign-in/callback":                   activity.SignIn,
	"GET /sign-in/owner":                      activity.SignIn,
	"POST /sign-in/link":                      activity.SetPassword,
	"POST /account/password":                  activity.SetPassword,
	"POST /account/factor":                    activity.SetFactor,
	"POST /account/no-factor":                 activity.RemoveFactor,
	"POST /sign-out":                          activity.SignOut,
	"POST /api/v1/access/people":              activity.AddPerson,
	"POST /settings/people":                   activity.AddPerson,
	"PATCH /api/v1/access/people/{name}":      activity.ChangePerson,
	"POST /settings/people/{name}/role":       activity.ChangePerson,
	"POST /api/v1/access/people/{name}/reset": activity.ResetPerson,
	"POST /settings/people/{name}/reset":      activity.ResetPerson,
	"DELETE /api/v1/access/people/{name}":     activity.RemovePerson,
	"POST /settings/people/{name}/remove":     activity.RemovePerson,
	"POST /api/v1/access/keys":                activity.CreateKey,
	"POST /settings/keys":                     activity.CreateKey,
	"DELETE /api/v1/access/keys/{id}":         activity.RevokeKey,
	"POST /settings/keys/{name}/revoke":       activity.RevokeKey,
	"POST /settings/keys/{name}/replace":      activity.RevokeKey,

	"POST /api/v1/federation/invitations":            activity.InviteSite,
	"POST /settings/sites":                           activity.InviteSite,
	"DELETE /api/v1/federation/certificates/{site}":  activity.RevokeSite,
	"POST /settings/sites/{name}/revoke":             activity.RevokeSite,
	"DELETE /api/v1/sites/{id}":                      activity.ForgetSite,
	"PUT /api/v1/federation/trust/{site}":            activity.PinKey,
	"DELETE /api/v1/federation/trust/{site}":         activity.UnpinKey,
	"PUT /api/v1/system/agents":                      activity.SetAgents,
	"POST /api/v1/federation/drills":                 activity.SaveDrill,
	"POST /api/v1/deadletters/{id}/retry":            activity.RetryDeadLetter,
	"DELETE /api/v1/deadletters/{id}":                activity.DeleteDeadLetter,
	"POST /deliveries/letters":                       activity.ChangeDeadLetter,
	"PUT /api/v1/problems/{id}/known":                activity.MarkProblem,
	"POST /settings/problems/{id}/mark":              activity.MarkProblem,
	"DELETE /api/v1/problems/{id}/known":             activity.UnmarkProblem,
	"POST /settings/problems/{id}/unmark":            activity.UnmarkProblem,
	"POST /api/v1/sources/{name}/test":               activity.TestSource,
	"POST /settings/sources/{name}/test":             activity.TestSource,
	"POST /api/v1/notifications/targets/{name}/test": activity.TestTarget,
	"POST /settings/notifications/{name}/test":       activity.TestTarget,

	"PUT /api/v1/functions/{name}":           activity.SaveFunction,
	"DELETE /api/v1/functions/{name}":        activity.RemoveFunction,
	"POST /api/v1/functions/{name}/replay":   activity.ReplayFunction,
	"POST /api/v1/functions/{name}/calls":    activity.CallFunction,
	"POST /api/v1/functions/{name}/releases": activity.ReleaseFunction,
	"POST /api/v1/functions/{name}/rollback": activity.RollBackFunction,
	"POST /api/v1/functions/{name}/withdraw": activity.WithdrawFunction,
	"POST /api/v1/functions/{name}/approval": activity.ApproveRelease,
	"POST /functions/{name}/approval":        activity.ApproveRelease,
	"POST /functions/calls":                  activity.CallFunction,
}

// polledExports contains the exports that programs request again and again; see [gateway.auditedHourly].
var polledExports = map[string]access.Activity{
	"GET /api/v1/access/audit":                      activity.ExportAuditRecords,
	"GET /api/v1/cases/{id}":                        activity.ExportCase.With("format", "json"),
	"GET /api/v1/indicators":                        activity.ExportIndicators.With("format", "json"),
	"GET /api/v1/indicators/values":                 activity.ExportIndicators.With("format", "block list"),
	"GET /taxii2/mesh/collections/{id}/objects/{$}": activity.ExportIndicators.With("format", "stix"),
}

// objectInPath returns the parameters in the path of a request that identify its object. It also works for a request
// that is rejected before the mux sets its path values.
func objectInPath(r *http.Request) string {
	var values []string
	segments := strings.Split(r.URL.EscapedPath(), "/")
	for i, name := range strings.Split(r.Pattern, "/") {
		if !strings.HasPrefix(name, "{") || name == "{form}" || name == "{$}" || i >= len(segments) {
			continue
		}
		if value, err := url.PathUnescape(segments[i]); err == nil {
			values = append(values, value)
		}
	}
	return fmt.Sprintf("%.200s", strings.Join(values, "/")) // a rejected path can have any length
}
