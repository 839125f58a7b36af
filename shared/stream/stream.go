// Package stream defines the JetStream streams of a site: their subjects, retention and limits. The function runtime
// creates or updates the streams that a function needs before it starts.
package stream

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// Limits limit the size of a stream. When a limit is reached, the oldest messages are deleted.
type Limits struct {
	MaxAge   time.Duration // 0: no limit
	MaxBytes int64         // 0: no limit
	MaxMsgs  int64         // 0: no limit
}

// Above returns the limits of the alert stream for a given backlog limit. The stream has higher limits than the
// backlog, because it deletes messages regardless of severity. Normally the function "backlog" deletes the least severe
// alerts first. Until it has done so, the difference leaves room for new alerts. Only this function limits the
// age, because the server would delete the whole backlog if its clock jumped.
func Above(b federation.BacklogBound) Limits {
	var l Limits
	if b.Bytes > 0 {
		l.MaxBytes = b.Bytes + b.Bytes/4 + 64<<20
	}
	if b.Messages > 0 {
		l.MaxMsgs = int64(b.Messages + b.Messages/4 + 50_000)
	}
	return l
}

// Alerts returns the configuration of the stream with a site's shared alerts, which the peers pull. If an alert is
// published again after a crash, the deduplication window of the stream drops the second message.
func Alerts(site federation.SiteID, l Limits) jetstream.StreamConfig {
	c := base(subject.AlertStream(site), "shared alerts of "+string(site)+", pulled by its peers", l)
	c.Subjects = []string{subject.AllAlerts}
	c.Duplicates = 10 * time.Minute
	c.AllowAtomicPublish = true
	return c
}

// Events returns the configuration of the stream with a site's events, from which a reconnecting client resumes.
func Events(site federation.SiteID) jetstream.StreamConfig {
	c := base(subject.EventStream(site), "events of "+string(site)+", for the console and the API",
		Limits{MaxAge: 7 * 24 * time.Hour, MaxBytes: 256 << 20})
	c.Subjects = []string{subject.Events(site)}
	c.Duplicates = 10 * time.Minute
	c.AllowAtomicPublish = true
	return c
}

// DeadLetters returns the configuration of the stream with the messages that a site's functions could not process, and
// the reasons.
func DeadLetters(site federation.SiteID) jetstream.StreamConfig {
	c := base(subject.DeadLetterStream(site), "messages that functions of "+string(site)+" could not handle",
		Limits{MaxAge: 30 * 24 * time.Hour, MaxBytes: 256 << 20})
	c.Subjects = []string{subject.DeadLetters(site)}
	return c
}

// Refusals returns the configuration of the stream with the server's advisories about alerts that a peer rejected. It
// holds them until they are in the site's database.
func Refusals(site federation.SiteID) jetstream.StreamConfig {
	c := base(subject.RefusalStream(site), "shared alerts of "+string(site)+" that a peer could not store",
		Limits{MaxAge: 30 * 24 * time.Hour, MaxBytes: 64 << 20})
	c.Subjects = []string{subject.Refusals(site)}
	return c
}

// Restrictions returns the configuration of the stream with a copy of each change of a site's gates, keys and labels.
// It deletes nothing, because a backup can have any age.
func Restrictions(site federation.SiteID) jetstream.StreamConfig {
	c := base(subject.RestrictionStream(site), "restrictions of "+string(site)+", for a restored database", Limits{})
	c.Subjects = []string{subject.Restriction(site)}
	c.AllowDirect = false // a replica that is behind would report that a copy is missing
	return c
}

// Receipts returns the configuration of the stream that names the completed notifications and calls of a site, so that
// a restored database does not repeat them. It has no limit in bytes, because the server would reserve that much, and
// an upgraded site may have no room left.
func Receipts(site federation.SiteID) jetstream.StreamConfig {
	c := base(subject.ReceiptStream(site), "completed notifications and calls of "+string(site),
		Limits{MaxAge: 30 * 24 * time.Hour, MaxMsgs: 1_000_000})
	c.Subjects = []string{subject.Receipt(site)}
	c.AllowAtomicPublish = true
	return c
}

// Ticks returns the configuration of the stream with a site's schedules. The server sends one tick per interval,
// regardless of the number of replicas, and only one tick after a downtime.
func Ticks(site federation.SiteID) jetstream.StreamConfig {
	c := base(subject.TickStream(site), "schedules of "+string(site)+" and the ticks they send", Limits{})
	c.Subjects = subject.Ticks(site)
	c.MaxMsgsPerSubject = 1
	c.AllowMsgSchedules = true
	c.AllowMsgTTL = true
	return c
}

func base(name, description string, l Limits) jetstream.StreamConfig {
	c := jetstream.StreamConfig{
		Name: name, Description: description, MaxAge: l.MaxAge, MaxBytes: l.MaxBytes, MaxMsgs: l.MaxMsgs,
		Storage: jetstream.FileStorage, Retention: jetstream.LimitsPolicy, Discard: jetstream.DiscardOld,
		AllowDirect: true,
	}
	if c.MaxBytes == 0 {
		c.MaxBytes = -1
	}
	if c.MaxMsgs == 0 {
		c.MaxMsgs = -1
	}
	return c
}

// CheckWrites returns an error if the server rejects writes to one of the site's streams. It skips missing streams.
// After a failed write, for example on a full disk, nats-server rejects all writes to that stream until it restarts,
// although its API still answers.
func CheckWrites(ctx context.Context, js jetstream.JetStream, site federation.SiteID) error {
	for _, name := range []string{
		subject.AlertStream(site), subject.EventStream(site), subject.TickStream(site),
		subject.DeadLetterStream(site), subject.RefusalStream(site), subject.RestrictionStream(site),
		subject.ReceiptStream(site),
	} {
		s, err := js.Stream(ctx, name)
		if errors.Is(err, jetstream.ErrStreamNotFound) {
			continue
		}
		if err != nil {
			return fmt.Errorf("reading the stream %s: %w", name, err)
		}
		// This purge deletes nothing, because no stream captures the subject. It fails with the write error that the server
		// keeps, so that no test message has to be stored.
		err = s.Purge(ctx, jetstream.WithPurgeSubject("aurora.none"))
		if rejected, ok := errors.AsType[*jetstream.APIError](err); ok {
			return fmt.Errorf("the stream %s accepts no writes: %s", name, rejected.Description)
		}
		if err != nil {
			return fmt.Errorf("checking the stream %s: %w", name, err)
		}
	}
	return nil
}

// DeleteMsg deletes a message and overwrites it in the files of the stream, where no later erasure could find it. For
// this, the server writes a file of up to 8 MB again. DeleteMsg returns [jetstream.ErrMsgNotFound] if the message does
// not exist. The server returns a general error in this case.
func DeleteMsg(ctx context.Context, s jetstream.Stream, sequence uint64) error {
	err := s.SecureDeleteMsg(ctx, sequence)
	if errors.Is(err, jetstream.ErrMsgDeleteUnsuccessful) {
		if _, missing := s.GetMsg(ctx, sequence); errors.Is(missing, jetstream.ErrMsgNotFound) {
			return missing
		}
	}
	return err
}

// Filter returns the filter subjects of a consumer. The server may return a single subject in FilterSubject or in
// FilterSubjects.
func Filter(c jetstream.ConsumerConfig) []string {
	if c.FilterSubject != "" {
		return []string{c.FilterSubject}
	}
	return c.FilterSubjects
}

// Consumers returns the durable consumers of a stream by name.
func Consumers(ctx context.Context, s jetstream.Stream) (map[string]*jetstream.ConsumerInfo, error) {
	all := map[string]*jetstream.ConsumerInfo{}
	list := s.ListConsumers(ctx)
	for c := range list.Info() {
		if c.Config.Durable != "" {
			all[c.Name] = c
		}
	}
	if err := list.Err(); err != nil {
		return nil, fmt.Errorf("listing the consumers of %s: %w", s.CachedInfo().Config.Name, err)
	}
	return all, nil
}

// Apply merges the desired configuration into the existing one and reports whether that changes anything. If Replicas,
// Duplicates or MaxMsgsPerSubject is 0 in the desired configuration, the existing value stays, because an operator may
// have set it.
func Apply(have, want jetstream.StreamConfig) (merged jetstream.StreamConfig, changed bool) {
	merged = have
	merged.Description, merged.Subjects = want.Description, want.Subjects
	merged.MaxAge, merged.MaxBytes, merged.MaxMsgs = want.MaxAge, want.MaxBytes, want.MaxMsgs
	merged.Storage, merged.Retention, merged.Discard = want.Storage, want.Retention, want.Discard
	merged.AllowDirect, merged.AllowAtomicPublish = want.AllowDirect, want.AllowAtomicPublish
	merged.AllowMsgSchedules, merged.AllowMsgTTL = want.AllowMsgSchedules, want.AllowMsgTTL
	if want.Replicas != 0 {
		merged.Replicas = want.Replicas
	}
	if want.Duplicates != 0 {
		merged.Duplicates = want.Duplicates
	}
	if want.MaxMsgsPerSubject != 0 {
		merged.MaxMsgsPerSubject = want.MaxMsgsPerSubject
	}
	return merged, !reflect.DeepEqual(merged, have)
}
