package access

import (
	"context"
	"sync"
)

// ChangeRecord is the audit record of a request that may change something. Package store writes the record in the same
// transaction as the first change of the request, so that no change takes effect without a record. A nil ChangeRecord
// is valid and contains nothing.
type ChangeRecord struct {
	mu     sync.Mutex
	entry  Entry
	stored bool
}

// NewChangeRecord returns the audit record of a request. The entry must contain the result that the request will have
// if it succeeds.
func NewChangeRecord(e Entry) *ChangeRecord { return &ChangeRecord{entry: e} }

// Entry returns the entry.
func (c *ChangeRecord) Entry() Entry {
	if c == nil {
		return Entry{}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.entry
}

// AddToTarget adds the ID of a new item to the target, which is the path of the list that contains the item.
func (c *ChangeRecord) AddToTarget(id string) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.entry.Target += "/" + id
}

// SetObjectIDs names objects that the request does not name, such as a new item or the matches of a query. It does
// nothing if the record is about another kind of object. Call it before the transaction ends.
func (c *ChangeRecord) SetObjectIDs(object string, ids ...string) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entry.Object == object {
		c.entry.Activity = c.entry.Of(ids...)
	}
}

// AddDetail is [ChangeRecord.SetObjectIDs] for a detail, such as the ID of a new part of the object.
func (c *ChangeRecord) AddDetail(object, name, value string) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entry.Object == object {
		c.entry.Activity = c.entry.With(name, value)
	}
}

// SetPrincipal sets the principal. A request that signs in has no principal until the sign-in has succeeded.
func (c *ChangeRecord) SetPrincipal(p Principal) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.entry.Kind, c.entry.Who, c.entry.Name = p.Kind, p.ID, p.Name
}

// Pending reports whether the next transaction has to write the entry. The record of a request without a principal is
// never written, because anyone could fill the log with such records.
func (c *ChangeRecord) Pending() bool {
	if c == nil {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.stored && c.entry.Who != ""
}

// Stored reports whether the entry is in the audit log.
func (c *ChangeRecord) Stored() bool {
	if c == nil {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.stored
}

// SetStored marks the entry as stored. Call it after the transaction with the entry was committed.
func (c *ChangeRecord) SetStored() {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stored = true
}

type changeRecordKey struct{}

// WithChangeRecord returns a context for the changes of a request. The first change also stores c in the audit log. If
// c is nil, the changes get no audit record.
func WithChangeRecord(ctx context.Context, c *ChangeRecord) context.Context {
	return context.WithValue(ctx, changeRecordKey{}, c)
}

// ChangeRecordOf returns the record of the request that ctx serves, or nil.
func ChangeRecordOf(ctx context.Context) *ChangeRecord {
	c, _ := ctx.Value(changeRecordKey{}).(*ChangeRecord)
	return c
}
