package alertrelay

import (
	"context"
	"errors"
	"fmt"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/stream"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// deleteIfErased deletes and overwrites a published message if it has content that was erased from its alert.
func (r relay) deleteIfErased(ctx context.Context, m outboxdb.Confirmed, alert federation.Alert) error {
	if alert.Erased == "" || m.Sequence == 0 {
		return nil
	}
	own := r.bus.Site().ID
	body, err := federation.Marshal(federation.ErasureBody{Target: alert.Erased})
	erasure := federation.Entry{Kind: federation.EntryErasure, About: federation.AboutOf(own, alert), Body: body}
	if err != nil || !erasure.IsErasedIn(m.Payload) {
		return err
	}
	s, err := r.bus.JetStream().Stream(ctx, subject.CapturedBy(own, m.Subject))
	if err != nil {
		return fmt.Errorf("opening the stream of %s: %w", m.Subject, err)
	}
	if err := stream.DeleteMsg(ctx, s, m.Sequence); err != nil && !errors.Is(err, jetstream.ErrMsgNotFound) {
		return fmt.Errorf("erasing a message about alert %s: %w", alert.ID, err)
	}
	return nil
}
