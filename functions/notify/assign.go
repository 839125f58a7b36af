package notify

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/alert/alertrule"
	"github.com/auroramesh/auroramesh/internal/alert/query"
)

// This file decides which page stands for an alert. All senders must agree, because their pages are one incident only
// if they have the same labels. So it goes through the alerts in the order of their origin, and never moves an alert
// that has a page.

// maxSharing is the number of pages that alerts with the same IOC or asset get. Further alerts share one more.
const maxSharing = 10

// pageName identifies a page among those of one origin, sensor and severity.
type pageName struct {
	title string
	// shared is the IOC or asset of a page that alerts of several rules share. It is zero for the page of a rule.
	shared alertrule.Shared
}

// series has the alerts with one IOC or asset that follow each other within [alertrule.StormPeriod].
type series struct {
	value  alertrule.Shared
	last   time.Time
	ofRule map[*alertrule.Tally]pageName // the first page of each rule
	shared pageName                      // zero until an alert needs it
}

// pagedAlert is a [alertrule.Counted] with its rule and its page.
type pagedAlert struct {
	alertrule.Counted
	rule   *alertrule.Tally
	series []*series
	page   pageName // zero until it is assigned
}

// assigner assigns the alerts of one origin, sensor and severity to pages.
type assigner struct {
	isOpen func(title string) bool
	titles map[*alertrule.Tally][]string // those of a rule that have their own pages
}

// assignPages returns the alerts of some rules with their pages. former returns the page that an alert had in the last
// round, or the zero value. isOpen reports whether any sender has a page with a title.
func assignPages(rules []*alertrule.Tally, former func(originID string) pageName,
	isOpen func(title string) bool) []*pagedAlert {
	all, s := inSeries(rules), assigner{isOpen: isOpen, titles: map[*alertrule.Tally][]string{}}
	for _, a := range all {
		if page := former(a.OriginID); page.title != "" {
			s.assign(a, page)
		} else if isOpen(a.Title) {
			s.assign(a, pageName{title: a.Title})
		}
	}
	for _, a := range all {
		if a.page.title == "" {
			s.assign(a, s.choose(a))
		}
	}
	return all
}

// inSeries returns the alerts in the order of their origin.
func inSeries(rules []*alertrule.Tally) (all []*pagedAlert) {
	for _, rule := range rules {
		for _, c := range rule.Counted {
			all = append(all, &pagedAlert{Counted: c, rule: rule})
		}
	}
	slices.SortStableFunc(all, func(a, b *pagedAlert) int { return strings.Compare(a.OriginID, b.OriginID) })
	latest := map[alertrule.Shared]*series{}
	for _, a := range all {
		for _, value := range a.Values {
			s := latest[value.Folded()]
			if s == nil || a.RaisedAt.Sub(s.last) > alertrule.StormPeriod {
				s = &series{value: value, ofRule: map[*alertrule.Tally]pageName{}}
				latest[value.Folded()] = s
			}
			s.last, a.series = a.RaisedAt, append(a.series, s)
		}
	}
	return all
}

// choose returns the page for an alert that has none yet.
func (s assigner) choose(a *pagedAlert) pageName {
	rest := pageName{title: a.rule.Shared.Heading()}
	if s.isOpen(rest.title) {
		return rest
	}
	for _, of := range a.series {
		if page, ok := of.ofRule[a.rule]; ok {
			return page
		}
	}
	if page := s.sharedPage(a); page.title != "" {
		return page
	}
	if titles := s.titles[a.rule]; len(titles) >= alertrule.MaxPaged && !slices.Contains(titles, a.Title) {
		return rest
	}
	return pageName{title: a.Title}
}

// sharedPage returns the shared page of a series of the alert that has no room for another rule, or the zero value. It
// prefers a page that exists.
func (s assigner) sharedPage(a *pagedAlert) (page pageName) {
	for _, of := range a.series {
		own := pageName{title: of.value.Heading(), shared: of.value}
		switch {
		case of.shared.title != "":
			return of.shared
		case len(of.ofRule) < maxSharing:
		case s.isOpen(own.title):
			return own
		default:
			page = cmp.Or(page, own)
		}
	}
	return page
}

func (s assigner) assign(a *pagedAlert, page pageName) {
	a.page = page
	isShared := page.shared != alertrule.Shared{}
	for _, of := range a.series {
		_, hasRule := of.ofRule[a.rule]
		switch {
		case !isShared && !hasRule:
			of.ofRule[a.rule] = page
		case isShared && (len(of.ofRule) >= maxSharing || of.value.Folded() == page.shared.Folded()):
			of.shared = cmp.Or(of.shared, page)
		}
	}
	if titles := s.titles[a.rule]; !isShared && !slices.Contains(titles, page.title) {
		s.titles[a.rule] = append(titles, page.title)
	}
}

// commonValue returns a value that all alerts of a shared page have, and prefers that of its name. Its field is
// [query.Source] if there is none.
func commonValue(page pageName, alerts []*pagedAlert) alertrule.Shared {
	common := slices.Concat([]alertrule.Shared{page.shared}, alerts[0].Values)
	for _, a := range alerts {
		common = alertrule.InBoth(common, a.Values)
	}
	if len(common) == 0 {
		return alertrule.Shared{Field: query.Source, Value: alerts[0].rule.Sensor}
	}
	return common[0]
}
