package sources

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/meshmap"
	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/internal/source"
	"github.com/auroramesh/auroramesh/internal/store/sourcedb"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// The times for which an event decides the state of a source.
const (
	incompleteFor = 24 * time.Hour
	rejectingFor  = time.Hour
	// startingFor is the time after a start in which a source is not silent, because its records may be waiting. It is too
	// short to end a page.
	startingFor = 10 * time.Second
	// senderListedFor is the time for which a sender that is not in the file stays in the list after its last request.
	senderListedFor = 30 * 24 * time.Hour
)

// peopleInBrowsers is the sender that needs no report of a rejection, because the people have seen it.
const peopleInBrowsers = federation.SourceHTTPPrefix + string(access.KindSession)

// list returns the state of each source in the file, and of each sender of requests.
func (s *sources) list(ctx context.Context, q ask.SourcesQuery) (ask.SourceList, error) {
	stored, err := s.store.Sources(ctx)
	if err != nil {
		return ask.SourceList{}, err
	}
	now, all := s.now(), []federation.SourceStatus{}
	configured, err := s.configured()
	if err != nil {
		all = append(all, federation.SourceStatus{
			Name: "SOURCES_FILE", Kind: federation.SourceSettings, Location: s.File, State: federation.SourceFailing,
			Problem:  err.Error(),
			Solution: "Correct the file, and check it with `auroramesh sources check`.",
		})
	}
	for _, src := range configured {
		state := sourcedb.Source{CreatedAt: now}
		if i := slices.IndexFunc(stored, func(o sourcedb.Source) bool { return o.Name == src.Name }); i >= 0 {
			state = stored[i]
			stored = slices.Delete(stored, i, i+1)
		}
		if now.Sub(s.startedAt).Abs() < min(startingFor, src.SilentAfter.Duration()) {
			src.SilentAfter = 0
		}
		all = append(all, statusOf(src, state, now))
	}
	for _, state := range stored { // the other rows belong to senders, and to sources that were removed
		isRecent := now.Sub(state.Activity.LastRecordAt).Abs() < senderListedFor ||
			now.Sub(state.Activity.LastRejectedAt).Abs() < senderListedFor
		if isRecent && (strings.HasPrefix(state.Name, federation.SourceKeyPrefix) ||
			strings.HasPrefix(state.Name, federation.SourceHTTPPrefix)) {
			all = append(all, statusOf(source.Source{Name: state.Name, Key: state.Name}, state, now))
		}
	}
	s.markSilentSensors(ctx, all)
	if q.HideErrors {
		for i := range all {
			if all[i].Note != "" { // it names indicators
				all[i].Note = "values were left out, and reading them requires the scope alerts:read"
			}
			if all[i].LastError, all[i].LastSensor = "", ""; all[i].State == federation.SourceFailing {
				all[i].Problem = "it has an error, and reading it requires the scope alerts:read"
			}
		}
	}
	return ask.SourceList{Items: all}, nil
}

// markSilentSensors applies the field silent_sources of the targets. The checks of the site report a missing answer.
func (s *sources) markSilentSensors(ctx context.Context, all []federation.SourceStatus) {
	ctx, cancel := context.WithTimeout(ctx, time.Second/2)
	defer cancel()
	found, _ := function.Ask(ctx, s.bus, s.bus.Site().ID, problems.KnownTo(ask.NotificationTargets.Function), ask.None{})
	for i, src := range all {
		name := cmp.Or(src.LastSensor, src.Name)
		p, isSilent := problems.Find(found, problems.Problem{Kind: problems.Source, Subject: name})
		if isSilent && src.State == federation.SourceOK {
			all[i].State, all[i].Problem, all[i].Solution = federation.SourceSilent, problems.SilentSensor, p.NextStep
		}
	}
}

// statusOf decides the state of a source.
func statusOf(src source.Source, stored sourcedb.Source, now time.Time) federation.SourceStatus {
	a, kind := stored.Activity, src.Kind()
	s := federation.SourceStatus{Name: src.Name, Kind: kind, Location: src.Location(), SourceActivity: a}
	var c cursor
	if json.Unmarshal([]byte(stored.Cursor), &c) == nil { // it may be missing, and the worker reports a damaged one
		s.Note = c.Note
	}
	silentSince := a.LastRecordAt
	if silentSince.IsZero() {
		silentSince = stored.CreatedAt
	}
	switch {
	case stored.Problem != "" && now.Sub(stored.ClaimedUntil).Abs() < claimTime: // there is no claim between two attempts
		s.State, s.Problem = federation.SourceFailing, stored.Problem
		s.Solution = "Correct the cause; the source continues by itself. To try it, run `auroramesh sources test " + src.Name + "`."
	case kind != federation.SourceHTTP && !stored.ClaimedUntil.After(now):
		s.State, s.Problem = federation.SourceStopped, "no process runs it"
		s.Solution = "Give each process of the function sources the same SOURCES_FILE."
		if src.Host != "" {
			s.Solution = "Start `auroramesh run sources` on the machine " + src.Host + "."
		}
	case now.Sub(a.LastLossAt).Abs() < incompleteFor && kind == federation.SourceFile:
		s.State, s.Problem = federation.SourceIncomplete, "a part of the log could not be read in the last day"
		s.Solution = "See the last error. If you still have the missing file, read it with `auroramesh ingest`."
	case now.Sub(a.LastLossAt).Abs() < incompleteFor:
		s.State, s.Problem = federation.SourceIncomplete, "messages were dropped in the last day"
		s.Solution = "Send fewer messages, or send them over TCP, with which a sender waits while the site is slow."
	case src.SilentAfter != 0 && now.Sub(silentSince) > src.SilentAfter.Duration():
		s.State, s.Problem = federation.SourceSilent, "it has had no record for "+meshmap.Duration(now.Sub(silentSince))
		s.Solution = "Check that the product runs and still sends its records here."
	case now.Sub(a.LastRejectedAt).Abs() < rejectingFor && src.Name != peopleInBrowsers:
		s.State, s.Problem = federation.SourceRejecting, "records or senders were rejected in the last hour"
		s.Solution = "Read the reasons with `auroramesh sources rejected`, and correct the sender or add a mapping."
		if kind == federation.SourceSyslog {
			s.Solution += " To skip ordinary log lines, set `only` or `exclude`."
		}
	default:
		s.State = federation.SourceOK
	}
	return s
}
