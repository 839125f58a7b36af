// Package drillreport defines the result of a fault drill: how many alerts were lost or duplicated, and when each site
// noticed the fault. It has no side effects. The drill, the site that stores the report, and the console all use it.
package drillreport

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Source is the source of every alert of a drill.
const Source = "drill"

// TitlePrefix returns the start of the titles of all alerts of a drill, so that analysts recognise them.
func TitlePrefix(run string) string { return "drill " + run + ": " }

// Report is the result of a drill.
type Report struct {
	Run     string `json:"run"`     // ID of the drill, part of the title of its alerts
	Link    string `json:"link"`    // ID of the link with the fault
	Running bool   `json:"running"` // the drill used existing sites, which keep its alerts
	// Meanwhile counts the alerts that were accepted during the fault.
	Meanwhile      int       `json:"raised_meanwhile"`
	Raised         int       `json:"raised"` // accepted by all sites together
	Fault          string    `json:"fault"`
	Rate           float64   `json:"rate"` // alerts per second at each site
	FaultAt        time.Time `json:"fault_at"`
	HealedAt       time.Time `json:"healed_at"` // end of the fault
	TimeoutSeconds float64   `json:"timeout_seconds"`
	Converged      bool      `json:"converged"` // all alerts arrived, and none was pending, before the timeout
	Waiting        bool      `json:"waiting"`   // alerts were still pending at the end, so missing ones may still arrive
	// ConvergedSeconds is the time from the end of the fault until the last missing alert arrived. It is nil if none was
	// missing at the end of the fault, or if some never arrived.
	ConvergedSeconds *float64    `json:"converged_seconds"`
	Directions       []Direction `json:"directions"`
	Detections       []Detection `json:"detections"`
	// Killed is the hub that the drill stopped, if any. Link is then the link between the two hubs.
	Killed federation.SiteID `json:"killed,omitempty"`
	// FailoverSeconds is the time from the start of the fault until each site but Killed had a new alert of each other. It
	// is nil if no hub was killed, or if the fault ended first.
	FailoverSeconds *float64 `json:"failover_seconds,omitempty"`
}

// minFailoverFault is the shortest loss of a hub during which the other sites must exchange alerts again.
const minFailoverFault = 10 * time.Second

// Direction is the result for the alerts that one site shared with another.
type Direction struct {
	From     federation.SiteID `json:"from"`
	To       federation.SiteID `json:"to"`
	Accepted int               `json:"accepted"`
	// DuringFault counts the alerts that were accepted during the fault.
	DuringFault int `json:"during_fault"`
	Stored      int `json:"stored"` // accepted alerts that the other site has
	// Lost counts the accepted alerts that are missing at either site. LostIDs contains their IDs.
	Lost    int      `json:"lost"`
	LostIDs []string `json:"lost_ids,omitempty"`
	// Duplicated counts the surplus copies of alerts at both sites.
	Duplicated int `json:"duplicated"`
	// Foreign counts the alerts at the other site that do not come from the drill, because someone else also uses the
	// sites. They are no error.
	Foreign int `json:"foreign"`
	// CaughtUpSeconds is the time from the end of the fault until the other site had stored all alerts that were accepted
	// before this end. It is nil if none was missing at the end of the fault, or if some never arrived.
	CaughtUpSeconds *float64 `json:"caught_up_seconds"`
}

// Detection describes when a site first reported that its link was not healthy.
type Detection struct {
	Site federation.SiteID `json:"site"`
	// Seconds is the time from the start of the fault to the report. It is nil if the site did not report the fault before
	// the fault ended.
	Seconds *float64              `json:"seconds"`
	Status  federation.LinkStatus `json:"status,omitempty"`
	Cause   federation.Cause      `json:"cause,omitempty"`
}

// Totals returns the numbers of lost and duplicated alerts in all directions.
func (r Report) Totals() (lost, duplicated int) {
	for _, d := range r.Directions {
		lost += d.Lost
		duplicated += d.Duplicated
	}
	return lost, duplicated
}

// Verdict returns nil if all alerts arrived exactly once. Otherwise, it returns an error with the numbers of lost and
// duplicated alerts. It also returns an error if the other sites did not fail over from a killed hub.
func (r Report) Verdict() error {
	lost, duplicated := r.Totals()
	if r.Converged && lost == 0 && duplicated == 0 {
		if r.Killed != "" && r.FailoverSeconds == nil && r.HealedAt.Sub(r.FaultAt) >= minFailoverFault {
			return fault.New(fault.Internal, "the drill failed: some sites exchanged no alerts while %s was down", r.Killed)
		}
		return nil
	}
	late := ""
	if r.Waiting {
		late = fmt.Sprintf("; some alerts were still in transit %g s after the fault", r.TimeoutSeconds)
	}
	return fault.New(fault.Internal, "the drill failed: %d alerts lost, %d duplicated%s", lost, duplicated, late)
}

// LastCaughtUp returns the highest CaughtUpSeconds of all directions. It returns nil if no alert was missing at the end
// of the fault, or if some are lost.
func (r Report) LastCaughtUp() *float64 {
	var last *float64
	for _, d := range r.Directions {
		if d.Lost > 0 {
			return nil
		}
		if d.CaughtUpSeconds != nil && (last == nil || *d.CaughtUpSeconds > *last) {
			last = d.CaughtUpSeconds
		}
	}
	return last
}

// FaultSeconds returns the duration of the fault.
func (r Report) FaultSeconds() float64 { return r.HealedAt.Sub(r.FaultAt).Seconds() }

// Limits of a report that a site stores.
const (
	MaxSites   = 16
	MaxLostIDs = 100 // per direction
	maxText    = 200 // characters
)

// Brief returns the report with at most [MaxLostIDs] IDs of lost alerts per direction. It does not change the counts of
// lost alerts.
func (r Report) Brief() Report {
	r.Directions = slices.Clone(r.Directions)
	for i, d := range r.Directions {
		r.Directions[i].LostIDs = d.LostIDs[:min(len(d.LostIDs), MaxLostIDs)]
	}
	return r
}

// RunForm is the pattern of a drill ID.
const RunForm = `^[0-9a-z]{1,32}$`

var runPattern = regexp.MustCompile(RunForm)

// Validate returns an error for values that no drill produces, and for more entries than the limits permit.
func (r Report) Validate() error {
	var wrong fault.Fields
	checkText := func(name, value string) {
		if n := utf8.RuneCountInString(value); n < 1 || n > maxText || !utf8.ValidString(value) ||
			strings.ContainsFunc(value, unicode.IsControl) {
			wrong.Add(name, value, fmt.Sprintf("1 to %d characters in one line", maxText))
		}
	}
	checkLength := func(name string, n, limit int) {
		if n > limit {
			wrong.Add(name, strconv.Itoa(n)+" entries", "at most "+strconv.Itoa(limit))
		}
	}
	if !runPattern.MatchString(r.Run) {
		wrong.Add("run", r.Run, "1 to 32 characters from 0-9 and a-z")
	}
	checkText("link", r.Link)
	checkText("fault", r.Fault)
	if r.Killed != "" && !r.Killed.Valid() {
		wrong.Add("killed", string(r.Killed), federation.SiteIDForm)
	}
	if r.FaultAt.Year() < 1970 || r.HealedAt.Before(r.FaultAt) || r.HealedAt.Year() > 9999 {
		wrong.Add("healed_at", r.HealedAt.String(), "a time after fault_at, both from 1970 to 9999")
	}
	checkLength("directions", len(r.Directions), MaxSites*(MaxSites-1))
	checkLength("detections", len(r.Detections), MaxSites)
	for i, d := range r.Directions {
		name := fmt.Sprintf("directions[%d]", i)
		if !d.From.Valid() || !d.To.Valid() {
			wrong.Add(name, fmt.Sprintf("from %s to %s", d.From, d.To), federation.SiteIDForm)
		}
		checkLength(name+".lost_ids", len(d.LostIDs), MaxLostIDs)
		for _, id := range d.LostIDs {
			checkText(name+".lost_ids", id)
		}
	}
	for i, d := range r.Detections {
		name := fmt.Sprintf("detections[%d]", i)
		if !d.Site.Valid() {
			wrong.Add(name+".site", string(d.Site), federation.SiteIDForm)
		}
		if d.Seconds != nil {
			checkText(name+".status", string(d.Status))
		}
		if d.Cause != "" {
			checkText(name+".cause", string(d.Cause))
		}
	}
	return wrong.Err("the report is not valid")
}
