package ask

import "github.com/auroramesh/auroramesh/shared/federation"

// NotificationTargets returns the state of the deliveries to all targets of notifications.
var NotificationTargets = Endpoint[None, TargetList]{
	Function: "notify", Name: "targets", Doc: "list the targets of notifications with their last delivery and error",
}

// TargetList lists the targets of notifications.
type TargetList struct {
	Items []federation.NotificationTarget `json:"items"`
	// Warnings name problems of the file of targets: content that is not in force, or an unknown site or sensor.
	Warnings []string `json:"warnings,omitempty"`
}
