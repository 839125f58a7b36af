// Package discovery lists the running replicas of functions with the discovery subjects of NATS micro.
package discovery

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// Time limits for collecting answers, because their number is unknown.
const (
	// Timeout is the limit in total.
	Timeout     = 2 * time.Second
	idleTimeout = 250 * time.Millisecond // after the last answer
)

// Gather sends an empty request to each subject, and returns the answers by subject. Several services may answer each
// request. Gather returns when the answers stop, when no request has a receiver, or after [Timeout].
func Gather(ctx context.Context, nc *nats.Conn, subjects ...string) (answers map[string][][]byte, err error) {
	inbox := nc.NewRespInbox() + "."
	sub, err := nc.SubscribeSync(inbox + "*")
	if err != nil {
		return nil, fault.New(fault.Unavailable, "NATS cannot be reached: %v", err)
	}
	defer func() { _ = sub.Unsubscribe() }() // if this fails, the subscription ends with the connection
	for i, subj := range subjects {
		if err := nc.PublishRequest(subj, inbox+strconv.Itoa(i), nil); err != nil {
			return nil, fault.New(fault.Unavailable, "NATS cannot be reached: %v", err)
		}
	}
	total, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	answers = map[string][][]byte{}
	for wait, open := Timeout, len(subjects); open > 0; {
		next, cancel := context.WithTimeout(total, wait)
		msg, err := sub.NextMsgWithContext(next)
		cancel()
		switch {
		case errors.Is(err, nats.ErrNoResponders):
			open--
		case errors.Is(err, context.DeadlineExceeded):
			return answers, nil
		case err != nil:
			return nil, fault.New(fault.Unavailable, "the answers of the functions cannot be read: %v", err)
		default:
			if i, err := strconv.Atoi(strings.TrimPrefix(msg.Subject, inbox)); err == nil && i >= 0 && i < len(subjects) {
				answers[subjects[i]], wait = append(answers[subjects[i]], msg.Data), idleTimeout
			}
		}
	}
	return answers, nil
}

// Services returns the statistics of the micro services of a site: those with the given name, or all if it is empty.
// Each service is one replica.
//
// A service belongs to the site in its metadata or, without this metadata, to the site in the subject of an endpoint.
// Services of other sites answer only if discovery crosses the link.
func Services(ctx context.Context, nc *nats.Conn, site federation.SiteID, name string) ([]micro.Stats, error) {
	subj, err := micro.ControlSubject(micro.StatsVerb, name, "")
	if err != nil {
		return nil, fmt.Errorf("building the subject for statistics: %w", err)
	}
	answers, err := Gather(ctx, nc, subj)
	var all []micro.Stats
	for _, data := range answers[subj] {
		var s micro.Stats
		if json.Unmarshal(data, &s) != nil || slices.Contains(s.Endpoints, nil) {
			continue // not the answer of a micro service
		}
		if !belongsTo(s, site) {
			continue
		}
		if i := slices.IndexFunc(all, func(o micro.Stats) bool { return o.Name == s.Name && o.ID == s.ID }); i >= 0 {
			merge(&all[i], s)
		} else {
			all = append(all, s)
		}
	}
	return all, err
}

// merge adds another answer of the same service to sum. A built-in function sends two, in any order.
func merge(sum *micro.Stats, other micro.Stats) {
	for _, e := range other.Endpoints {
		i := slices.IndexFunc(sum.Endpoints, func(row *micro.EndpointStats) bool { return row.Name == e.Name })
		if i < 0 {
			sum.Endpoints = append(sum.Endpoints, e)
			continue
		}
		row := sum.Endpoints[i]
		row.NumRequests += e.NumRequests
		row.NumErrors += e.NumErrors
		row.ProcessingTime += e.ProcessingTime
		row.AverageProcessingTime = row.ProcessingTime / time.Duration(max(row.NumRequests, 1))
		row.LastError = cmp.Or(row.LastError, e.LastError)
		if row.Data == nil {
			row.Data = e.Data
		}
	}
}

func belongsTo(s micro.Stats, site federation.SiteID) bool {
	if id := s.Metadata["site"]; id != "" {
		return id == string(site)
	}
	return IsOwn(s, site)
}

// IsOwn reports whether a service is a replica of an own function of the site. Its name does not say so, because an own
// function can be older than the built-in function with the same name.
func IsOwn(s micro.Stats, site federation.SiteID) bool {
	return slices.ContainsFunc(s.Endpoints, func(e *micro.EndpointStats) bool {
		return e.Subject == subject.Function(site, "fn", s.Name)
	})
}

// Functions returns the running functions of a site, ordered by name, with the sums of all their replicas.
func Functions(ctx context.Context, nc *nats.Conn, site federation.SiteID) ([]ask.RunningFunction, error) {
	services, err := Services(ctx, nc, site, "")
	byName, seen := map[string]ask.RunningFunction{}, map[string]bool{}
	for _, s := range services {
		key := fmt.Sprint(s.Name, " ", IsOwn(s, site))
		f := byName[key]
		f.Name, f.Version = s.Name, s.Version
		if replica := cmp.Or(s.Metadata[function.MetadataReplica], s.ID); !seen[replica] {
			seen[replica] = true
			f.Replicas++
		}
		for _, e := range s.Endpoints {
			f.Requests += e.NumRequests
			f.Errors += e.NumErrors
			f.ProcessingTime += e.ProcessingTime
		}
		byName[key] = f
	}
	return slices.SortedFunc(maps.Values(byName), func(a, b ask.RunningFunction) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Version, b.Version))
	}), err
}

// Machines returns the machines of the services with a name, as [federation.FunctionStatus] lists them.
func Machines(services []micro.Stats, name string) string {
	var all []string
	for _, s := range services {
		if machine := s.Metadata["machine"]; s.Name == name && machine != "" {
			all = append(all, machine)
		}
	}
	slices.Sort(all)
	return strings.Join(slices.Compact(all), ", ")
}
