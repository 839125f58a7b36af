package bench

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"
	"uuid"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// filler is the text that makes a message with an alert about 1 KB long.
var filler = strings.Repeat("The host has asked for a name that nobody else here asks for. ", 5)

// commonIOC is an IOC of every alert.
const commonIOC = "203.0.113.7"

// newAlert returns an alert in the form in which a client sends it to the API. Each alert has a different title, so
// that no alert is a duplicate.
func newAlert(s federation.Severity) federation.NewAlert {
	id := uuid.New().String()
	return federation.NewAlert{
		Title:       "Beacon to a unique domain x" + id, // a bare ID would not count for the name of the rule
		Description: filler[:200], Severity: s, Source: "bench", AssetType: "host",
		AffectedAssets: []string{"ws-0231.corp.example"},
		IOCs: federation.IOCInput{Items: []federation.IOC{
			{Type: "domain", Value: id[:8] + ".example"}, {Type: "ip", Value: commonIOC},
		}},
		MitreTechniques: []string{"T1071.004"}, RawLog: federation.RawLog(filler[:250]),
	}
}

// sharedAlert returns a new alert in the form in which its origin publishes it to the peers.
func sharedAlert(origin federation.SiteID, at time.Time) federation.SharedAlert {
	a := newAlert(federation.High).Alert(uuid.NewV7().String(), at)
	s := federation.Share(a, federation.Identity{ID: origin, Name: string(origin)})
	s.Audience = &federation.AlertAudience{Rules: at.UnixMicro()} // as with the default gates

	if origin != primary { // permits the primary to forward the alert
		s.Relay = &federation.Relay{}
	}
	return s
}

// encodedAlerts returns n shared alerts as JSON.
func encodedAlerts(origin federation.SiteID, n int) ([][]byte, error) {
	all, now := make([][]byte, n), time.Now()
	for i := range all {
		data, err := json.Marshal(sharedAlert(origin, now))
		if err != nil {
			return nil, fmt.Errorf("encoding an alert: %w", err)
		}
		all[i] = data
	}
	return all, nil
}

// alertColumns are the database columns that a site fills when it stores a received alert.
var alertColumns = []string{
	"id", "version", "title", "description", "severity", "tlp", "status", "source", "asset_type", "affected_assets",
	"iocs", "mitre_techniques", "raw_log", "dedup_hash", "created_at", "updated_at", "origin_site", "origin_name",
	"origin_alert_id", "origin_status", "origin_updated_at", "raised_at", "received_at",
}

// alertRow returns the values of alertColumns for a shared alert. With them, a baseline stores the same row as a site.
func alertRow(s federation.SharedAlert, at time.Time) ([]any, error) {
	a := s.Received(uuid.NewV7().String(), at)
	var lists [3]string
	for i, l := range []any{a.AffectedAssets, a.IOCs, a.MitreTechniques} {
		data, err := json.Marshal(l)
		if err != nil {
			return nil, fmt.Errorf("encoding a row: %w", err)
		}
		lists[i] = string(data)
	}
	o := a.Origin
	return []any{
		a.ID, a.Version, a.Title, a.Description, string(a.Severity), string(a.TLP), string(a.Status), a.Source, a.AssetType,
		lists[0], lists[1], lists[2], a.RawLog, a.DedupHash, a.CreatedAt, a.UpdatedAt, string(o.SiteID), o.SiteName,
		o.AlertID, string(o.Status), o.UpdatedAt, o.RaisedAt, o.ReceivedAt,
	}, nil
}

// insertAlert is the SQL statement that stores one alert.
var insertAlert = func() string {
	placeholders := make([]string, len(alertColumns))
	for i := range placeholders {
		placeholders[i] = fmt.Sprintf("$%d", i+1)
	}
	return "INSERT INTO alerts (" + strings.Join(alertColumns, ", ") + ") VALUES (" + strings.Join(placeholders, ", ") +
		") ON CONFLICT (dedup_hash) DO NOTHING"
}()

// insertOne stores a new alert in the baseline database, with one statement and one commit.
func (b *testbed) insertOne(ctx context.Context) error {
	now := time.Now()
	row, err := alertRow(sharedAlert(primary, now), now)
	if err != nil {
		return err
	}
	_, err = b.baselineDB.Exec(ctx, insertAlert, row...)
	return err
}
