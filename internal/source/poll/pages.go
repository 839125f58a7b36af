package poll

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/httpfetch"
	"github.com/auroramesh/auroramesh/internal/kit/timetext"
)

// errUnsorted means that the product has ignored the requested order, so that paging by time would skip records.
var errUnsorted = errors.New("the records are not sorted by their time of change")

// readPages reads all records from a time on. If byTime is set, it asks again from the last time of each page, because
// products limit the depth of pages, and because a record that changes moves the later pages.
func (p *poll) readPages(ctx context.Context, from time.Time, byTime bool) (err error) {
	for more := true; more && err == nil; {
		from, more, err = p.readQuery(ctx, from, byTime)
	}
	return err
}

// query returns the request for the first page of the records from a time on.
func (p *poll) query(from time.Time) (request, error) {
	p.values["from"] = from.UTC().Format(time.RFC3339Nano)
	p.values["from_seconds"] = strconv.FormatInt(from.Unix(), 10)
	p.values["from_milliseconds"] = strconv.FormatInt(from.UnixMilli(), 10)
	return p.build(p.API.Request, nil)
}

// readQuery reads the pages of one query. If more is set, a query from the time next has the remaining records.
func (p *poll) readQuery(ctx context.Context, from time.Time, byTime bool) (next time.Time, more bool, err error) {
	first, err := p.query(from)
	if err != nil {
		return next, false, err
	}
	p.api = first.url
	canRestartAt := func(at time.Time) bool { // the token of a record has neither fault of pages, so it needs no restart
		r, err := p.query(at)
		return byTime && p.API.Next.RecordToken == "" && at.After(from) && err == nil && r.hash() != first.hash()
	}
	afterTie := from.Add(time.Millisecond)
	var last time.Time
	var previous json.RawMessage
	requested := map[recordHash]bool{}
	for r, offset := first, 0; !requested[r.hash()]; {
		requested[r.hash()] = true
		page, err := p.send(ctx, r, true)
		if status, ok := errors.AsType[*httpfetch.StatusError](err); ok && status.Code == http.StatusBadRequest &&
			offset > 0 && canRestartAt(afterTie) {
			p.incomplete = cmp.Or(p.incomplete, fmt.Errorf("only %d of the records with the time %s can be read: %w",
				offset, from.UTC().Format(time.RFC3339Nano), err))
			return afterTie, true, nil
		}
		if err != nil {
			return next, false, err
		}
		records, err := p.recordsOf(page)
		if err != nil {
			return next, false, err
		}
		if len(records) > 0 && p.API.Next.Offset && bytes.Equal(fieldAt(page, p.API.Records), previous) {
			break // the product ignores the offset
		}
		previous = fieldAt(page, p.API.Records)
		times, resume := append([]time.Time{last}, p.noteTimes(records)...), time.Time{}
		if last = times[len(times)-1]; byTime {
			if !slices.IsSortedFunc(times, time.Time.Compare) {
				return next, false, errUnsorted
			}
			resume = later(p.at.Resume, p.found.reached)
		}
		if err := p.handleNew(ctx, records, resume); err != nil {
			return next, false, err
		}
		isDeep := offset > 0 && len(records) > 0 && canRestartAt(afterTie)
		p.found.mayHaveMissed = p.found.mayHaveMissed || isDeep
		offset += len(records)
		r, more, err = p.next(first, page, records, offset)
		switch {
		case err != nil:
			return next, false, err
		case !more: // a product may end deep pages without an error
			return later(last, afterTie), isDeep, nil
		case canRestartAt(last):
			return last, true, nil
		}
	}
	return next, false, fmt.Errorf("%s has named the same page twice as the next one", p.api.Host)
}

// noteTimes returns the times of change in the records of a page, in milliseconds, and adds them to the progress.
func (p *poll) noteTimes(records []json.RawMessage) (times []time.Time) {
	if p.API.Changed == "" || len(records) == 0 {
		return nil
	}
	for _, record := range records {
		at, ok := timetext.ParseAsUTC(textOf(fieldAt(record, p.API.Changed)))
		if !ok {
			continue
		}
		at = at.Truncate(time.Millisecond)
		times = append(times, at)
		if at.Before(p.at.Covered.Add(-p.Overlap)) || at.After(p.began) { // a wrong clock must not move the position
			continue
		}
		if p.found.reached = later(p.found.reached, at); at.Before(p.at.Gap.End) {
			p.found.inGap++
		}
	}
	if len(times) == 0 {
		p.incomplete = cmp.Or(p.incomplete, fmt.Errorf(
			"the records of %s have no time in %s: check the key changed in the description of the API",
			p.api.Host, p.API.Changed))
	}
	return times
}

// next returns the request for the page after the given one, which ends at offset. more is false after the last page.
func (p *poll) next(first request, page json.RawMessage, records []json.RawMessage, offset int) (
	r request, more bool, err error) {
	n := p.API.Next
	var value json.RawMessage
	switch {
	case n.Link+n.Token != "":
		value = fieldAt(page, n.Link+n.Token)
	case len(records) == 0:
	case n.Offset:
		value = []byte(strconv.Itoa(offset))
	case n.RecordToken != "":
		if value = fieldAt(records[len(records)-1], n.RecordToken); isEmpty(value) {
			return r, false, fmt.Errorf("a record of %s lacks %s, which leads to the next page", p.api.Host, n.RecordToken)
		}
	}
	switch r = first; {
	case isEmpty(value):
		return r, false, nil
	case n.Link != "":
		if r.url, err = first.url.Parse(strings.ReplaceAll(textOf(value), " ", "%20")); err != nil { // Azure sends spaces
			err = fmt.Errorf("%s has returned an invalid URL in %s", p.api.Host, n.Link)
		}
	case r.body != nil:
		r.body, err = withField(r.body, n.Into, value)
	default:
		r.url = withQuery(r.url, map[string]string{n.Into: textOf(value)})
	}
	return r, true, err
}
