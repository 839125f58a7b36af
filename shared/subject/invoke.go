package subject

import "github.com/auroramesh/auroramesh/shared/federation"

// InvokeConsumer is the durable consumer of the [EventStream] from which the function "invoke" takes the events for own
// functions. Its replicas share it.
const InvokeConsumer = "invoke"

// InvokeCalls returns the subject that tells all replicas of "invoke" that there are new calls. The payload is the name
// of the own function.
func InvokeCalls(site federation.SiteID) string { return HandOver(site, "invoke", "calls") }

// InvokeDefinitions returns the subject that tells all replicas of "invoke" that an own function was added, changed or
// removed.
func InvokeDefinitions(site federation.SiteID) string { return HandOver(site, "invoke", "definitions") }

// Release returns the subject on which the runners of an own function request its release. "*" as the name matches all
// functions.
func Release(site federation.SiteID, name string) string {
	return local(site) + "policy.runner." + name
}

// InboxSuffix follows a subject of [Release] at the start of the only subjects on which the site answers.
const InboxSuffix = ".inbox"
