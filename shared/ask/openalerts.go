package ask

import "github.com/auroramesh/auroramesh/shared/federation"

// OpenAlerts is the endpoint that counts the open alerts of every site.
var OpenAlerts = Endpoint[None, federation.OpenAlertsList]{
	Function: "alertquery", Name: "open", Doc: "count the open critical and high alerts by the site that raised them",
}
