package recovery

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"maps"
	"slices"

	"github.com/auroramesh/auroramesh/internal/store/recoverydb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Event is a [federation.Event] or a [federation.StoredTogether].
type Event struct {
	federation.Event
	IDs     []string          `json:"ids"`
	Changes map[string]string `json:"changes"`
}

func (e Event) alertIDs() []string {
	if e.Alert != nil {
		return []string{e.Alert.ID}
	}
	return e.IDs
}

// RequestReplay lets [Site.Replay] repeat the events whose work the database may lack.
func (s Site) RequestReplay(ctx context.Context) error {
	return s.store.ChangeRecoveryState(ctx, requestReplay)
}

func requestReplay(state *recoverydb.State) {
	after := map[string]uint64{}
	maps.Copy(after, state.Handled)
	maps.Copy(after, state.Replay) // these are older
	state.Replay, state.ReplayID = after, rand.Text()
}

// Replay passes events to handle that a consumer has acknowledged, but whose work went back with the database. It does
// nothing unless that was requested. The events can be of any kind. Those with an alert that the database lacks are
// left out, because the alert has a new event when it returns.
func (s Site) Replay(ctx context.Context, consumer string, handle func(context.Context, []Event) error) error {
	state, err := s.store.RecoveryState(ctx)
	after, isRequested := state.Replay[consumer]
	if err != nil || !isRequested {
		return err
	}
	events, err := s.compare(ctx, state) // the receipts come first
	if err != nil {
		return err
	}
	// advance stores the progress, unless the database has gone back again. Such a database can contain the same
	// position without the work that this replay has done since.
	request := state.ReplayID
	advance := func(to uint64, isEnd bool) error {
		defer func() { after = to }()
		return s.store.ChangeRecoveryState(ctx, func(state *recoverydb.State) {
			if stored, ok := state.Replay[consumer]; ok && stored == after && state.ReplayID == request {
				if state.Replay[consumer] = to; isEnd {
					delete(state.Replay, consumer)
				}
			}
		})
	}
	if events != nil && events.CachedInfo().Created.Equal(state.Events.Created) {
		if err := eachPage(ctx, events, after, func(page [][]byte, last uint64) error {
			some, err := s.withStoredAlerts(ctx, page)
			if err == nil {
				err = handle(ctx, some)
			}
			if err != nil {
				return err
			}
			return advance(last, false)
		}); err != nil {
			return err
		}
	}
	return advance(after, true)
}

func (s Site) withStoredAlerts(ctx context.Context, page [][]byte) (events []Event, err error) {
	var ids []string
	for _, data := range page {
		if e := (Event{}); json.Unmarshal(data, &e) == nil { // the consumer has made a dead letter of any other message
			if events = append(events, e); e.Alert != nil {
				ids = append(ids, e.Alert.ID)
			}
		}
	}
	if len(ids) == 0 {
		return events, nil
	}
	stored, err := s.store.AlertsOf(ctx, ids)
	return slices.DeleteFunc(events, func(e Event) bool { return e.Alert != nil && stored[e.Alert.ID].ID == "" }), err
}
