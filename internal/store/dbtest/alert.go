package dbtest

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/deliverydb"
	"github.com/auroramesh/auroramesh/internal/store/intake"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Awkward contains characters that errors in quoting, JSON, placeholders or character sets would corrupt.
const Awkward = "it's 50% of \"it\" \\ \\' ? ?0 \\u0000 \\\\u0000 {\"a\":null} \n\t東京 🙂 e\u0301 \u2028 $1 $$ <b>&amp; --; DROP"

// EveryGate admits alerts of every severity.
var EveryGate = federation.Gate{MinSeverity: federation.Info}

// Raise stores alerts of the own site in one transaction.
func Raise(t *testing.T, s *store.Store, all ...intake.NewRecord) intake.StoredRecords {
	t.Helper()
	return Must(s.RaiseAlerts(t.Context(), Own.ID, EveryGate, all))(t)
}

// Raising returns a record that creates the alert a, with one message for the peers. The audit record has the ID of the
// alert.
func Raising(a federation.Alert) intake.NewRecord {
	return intake.NewRecord{
		Record: federation.Record{Alert: a},
		Share: func(g federation.Gates, a federation.Alert) ([]outboxdb.Outgoing, error) {
			if g.Default.MinSeverity != EveryGate.MinSeverity || len(g.Peers) != 0 {
				return nil, fmt.Errorf("the gates are %+v", g)
			}
			return []outboxdb.Outgoing{{MsgID: a.Title, AlertID: a.ID, Trace: "trace of " + a.Title}}, nil
		},
		Audit: new(AuditEntry(a.ID)),
	}
}

// Rejected returns the rejection of an alert of site-b.
func Rejected(id string, version int, rule federation.SharingRule) deliverydb.RejectedAlert {
	return deliverydb.RejectedAlert{
		OriginSite: "site-b", OriginID: id, Version: version, Rule: rule, Reason: "why " + Awkward, RaisedAt: T0,
		At: After(time.Second),
	}
}

// Reject stores rejected alerts in a batch with accepted ones.
func Reject(t *testing.T, s *store.Store, as []federation.Alert, refused ...deliverydb.RejectedAlert) {
	t.Helper()
	Must(s.ReceiveAlerts(t.Context(), as, nil, refused...))(t)
}

// Day is 24 hours.
const Day = 24 * time.Hour

// Titles returns the sorted titles of all alerts.
func Titles(t *testing.T, s *store.Store) []string {
	t.Helper()
	found := []string{}
	for _, a := range Must(s.ListAlerts(t.Context(), federation.AlertFilter{}))(t).Items {
		found = append(found, a.Title)
	}
	slices.Sort(found)
	return found
}
