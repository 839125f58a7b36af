package feed

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/auroramesh/auroramesh/internal/kit/uuids"
	"github.com/auroramesh/auroramesh/shared/fault"
)

const (
	// parallelEvents is the number of event files that are read at the same time.
	parallelEvents = 8
	// cacheTime is how long an unchanged event is not read again. Its values can pass [Source.MaxAge] meanwhile.
	cacheTime = 24 * time.Hour
)

// Cache contains the values of each event of a MISP feed, so that only new and changed events are downloaded. The zero
// value is empty. It is not safe for concurrent use.
type Cache struct {
	events map[string]cachedEvent
}

type cachedEvent struct {
	version [sha256.Size]byte // hash of its entry in the manifest, which has its timestamp and its tags
	readAt  time.Time
	list    List
}

// readManifest reads the events that the manifest of a feed lists.
func (s Source) readManifest(ctx context.Context, data []byte) (list List, err error) {
	var manifest map[string]json.RawMessage
	err = json.Unmarshal(data, &manifest)
	ids := slices.Sorted(maps.Keys(manifest))
	if err != nil || slices.ContainsFunc(ids, func(id string) bool { return !uuids.IsValid(id) }) {
		return list, s.unknownJSON()
	}
	if s.Cache == nil {
		s.Cache = new(Cache)
	}
	events := make([]cachedEvent, len(ids))
	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(parallelEvents)
	var mu sync.Mutex
	values, size, rejected := map[uint64]bool{}, 0, 0
	for i, id := range ids {
		group.Go(func() (err error) {
			events[i], err = s.readEvent(groupCtx, id, manifest[id])
			mu.Lock()
			defer mu.Unlock()
			for _, item := range events[i].list.Items {
				if key := hashOf(item.Value); !values[key] {
					values[key], size = true, size+len(item.Value)
				}
			}
			if size > maxText {
				return s.exceeds(maxText, "bytes in its values")
			}
			if rejected += len(events[i].list.Rejected); max(len(values), rejected) > MaxValues {
				return s.exceeds(MaxValues, "values")
			}
			return err
		})
	}
	err = group.Wait()
	s.Cache.events = map[string]cachedEvent{} // after an error too, so that the next reading continues
	for i, e := range events {
		s.Cache.events[ids[i]] = e
		if err == nil {
			list.addList(e.list)
			err = list.checkGrowth(s)
		}
	}
	if err != nil {
		return List{}, err
	}
	return list, nil
}

// readEvent returns the event with an entry in the manifest, from the cache if it has not changed.
func (s Source) readEvent(ctx context.Context, id string, entry json.RawMessage) (cachedEvent, error) {
	var head struct{ Timestamp mispText }
	version, known := sha256.Sum256(entry), s.Cache.events[id]
	if known.version == version && s.Now.Sub(known.readAt).Abs() < cacheTime && json.Unmarshal(entry, &head) == nil &&
		head.Timestamp != "" {
		return known, nil
	}
	if ctx.Err() != nil { // a local file would still be read
		return cachedEvent{}, ctx.Err()
	}
	file := s.sibling(id + ".json")
	file.usage = new(usage) // events are read in parallel
	list, err := file.load(ctx, func(c *content) (List, error) {
		d, err := file.readDocument(c)
		if err != nil || !d.hasOnlyEvents() {
			return List{}, cmp.Or[error](err, fault.New(fault.Invalid, "%s.json contains no event", id))
		}
		return d.list, nil
	})
	if err != nil {
		return cachedEvent{}, fmt.Errorf("event %s: %w", id, err)
	}
	return cachedEvent{version, s.Now, list}, nil
}
