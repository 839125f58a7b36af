package apiclient

import (
	"context"
	"net/http"

	"github.com/auroramesh/auroramesh/shared/ask"
)

// NotificationTargets returns the state of the deliveries to all targets of notifications.
func (c *Client) NotificationTargets(ctx context.Context) (ask.TargetList, error) {
	var list ask.TargetList
	_, err := c.call(ctx, "reading the targets of notifications", http.MethodGet, "/api/v1/notifications/targets", nil,
		nil, &list)
	return list, err
}
