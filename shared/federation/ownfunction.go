package federation

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/shared/fault"
)

// FunctionTrigger is a kind of event that starts an own function.
type FunctionTrigger string

// The triggers of own functions. A schedule is set by [OwnFunction.EverySeconds].
const (
	OnAlert        FunctionTrigger = "alert"         // an alert was stored, local or from a peer
	OnAlertChanged FunctionTrigger = "alert.changed" // an alert has changed
	OnSighting     FunctionTrigger = "sighting"      // alerts match an indicator
	OnCase         FunctionTrigger = "case"          // a case was opened or has new entries
	OnLink         FunctionTrigger = "link"          // the status of a link has changed
	OnDemand       FunctionTrigger = "demand"        // a person has selected the function
)

// FunctionTriggers returns all triggers.
func FunctionTriggers() []FunctionTrigger {
	return []FunctionTrigger{OnAlert, OnAlertChanged, OnSighting, OnCase, OnLink, OnDemand}
}

// FunctionRight permits an own function to return more than fields, verdicts, links, a report and a note for this site.
type FunctionRight string

// The rights of own functions.
const (
	MayTriage FunctionRight = "triage" // set the severity, status and owner of an alert
	MayRaise  FunctionRight = "raise"  // raise alerts
	MayShare  FunctionRight = "share"  // write notes for all sites that have the alert, and share raised alerts
)

// FunctionPrefix begins the name under which a function appears in timelines and in the audit log. It also begins the
// source of the alerts that a function raises, except on a schedule. These alerts start no function at any site.
const FunctionPrefix = "function:"

// Defaults and limits of own functions.
const (
	DefaultFunctionTimeout  = 30 * time.Second
	MaxFunctionTimeout      = 10 * time.Minute
	DefaultFunctionParallel = 8
	MaxFunctionParallel     = 64
	DefaultFunctionAttempts = 5
	MaxFunctionAttempts     = 20
	MaxOwnFunctions         = 100
	// FunctionCallExpiry is how long an event waits for its function.
	FunctionCallExpiry = 7 * 24 * time.Hour
)

// OwnFunction defines a function that the users of a site have written. The function invoke sends it the events.
type OwnFunction struct {
	Name        string            `json:"name"`
	Description string            `json:"description,omitempty"`
	On          []FunctionTrigger `json:"on,omitempty"`
	// EverySeconds is the interval of the schedule, or 0.
	EverySeconds int `json:"every_seconds,omitempty"`
	// Query selects the alerts for [OnAlert] and [OnAlertChanged]. If it is empty, all alerts match.
	Query string `json:"query,omitempty"`
	// Confirm makes the console and the command ask before a call on demand.
	Confirm bool            `json:"confirm,omitempty"`
	Allow   []FunctionRight `json:"allow,omitempty"`
	// MaxTLP is the strictest label that the function sees.
	MaxTLP         TLP `json:"max_tlp,omitempty"`
	TimeoutSeconds int `json:"timeout_seconds,omitempty"`
	// Parallel limits the calls at the same time, to all replicas together.
	Parallel int `json:"parallel,omitempty"`
	// PerMinute limits the rate of calls. 0 is no limit.
	PerMinute int `json:"per_minute,omitempty"`
	// Attempts is the number of failed calls after which an event becomes a dead letter.
	Attempts int `json:"attempts,omitempty"`
	// From is the site whose releases this site accepts for the function, or empty. With Auto, they need no approval.
	From SiteID `json:"from,omitempty"`
	Auto bool   `json:"auto,omitempty"`
	// CreatedAt is set by the site.
	CreatedAt time.Time `json:"created_at,omitzero"`
}

// WithDefaults returns the definition with the default in each empty field.
func (f OwnFunction) WithDefaults() OwnFunction {
	f.MaxTLP = f.MaxTLP.OrDefault()
	f.TimeoutSeconds = cmp.Or(f.TimeoutSeconds, int(DefaultFunctionTimeout/time.Second))
	f.Parallel = cmp.Or(f.Parallel, DefaultFunctionParallel)
	f.Attempts = cmp.Or(f.Attempts, DefaultFunctionAttempts)
	return f
}

// Has reports whether a trigger starts the function.
func (f OwnFunction) Has(t FunctionTrigger) bool { return slices.Contains(f.On, t) }

// May reports whether the function has a right.
func (f OwnFunction) May(r FunctionRight) bool { return slices.Contains(f.Allow, r) }

// Timeout returns the time limit of one call.
func (f OwnFunction) Timeout() time.Duration { return time.Duration(f.TimeoutSeconds) * time.Second }

// Every returns the interval of the schedule, or 0.
func (f OwnFunction) Every() time.Duration { return time.Duration(f.EverySeconds) * time.Second }

// Audience returns the audience that decides what the function sees.
func (f OwnFunction) Audience() Audience { return Audience{strictest: f.MaxTLP.OrDefault()} }

var functionName = regexp.MustCompile(`^[a-z][a-z0-9_-]{0,39}$`)

// CheckFunctionName returns an error unless the text can be the name of an own function.
func CheckFunctionName(name string) error {
	var wrong fault.Fields
	checkFunctionName(&wrong, name)
	return wrong.Err("the name of the function is not valid")
}

func checkFunctionName(wrong *fault.Fields, name string) {
	if !functionName.MatchString(name) {
		wrong.Add("name", name, "a small letter, followed by up to 39 small letters, digits, - and _")
	}
}

// Validate returns an error that names each invalid field. It does not read the query.
func (f OwnFunction) Validate() error {
	var wrong fault.Fields
	checkFunctionName(&wrong, f.Name)
	checkText(&wrong, "description", f.Description, 0, MaxTitle)
	const triggers = "alert, alert.changed, sighting, case, link or demand"
	if len(f.On) == 0 && f.EverySeconds == 0 {
		wrong.Add("on", "", "is required without a schedule: "+triggers)
	}
	for _, t := range first(f.On, 20) {
		if !slices.Contains(FunctionTriggers(), t) {
			wrong.Add("on", string(t), triggers)
		}
	}
	for _, r := range first(f.Allow, 20) {
		if r != MayTriage && r != MayRaise && r != MayShare {
			wrong.Add("allow", string(r), "triage, raise or share")
		}
	}
	if len(f.On) > 20 || len(f.Allow) > 20 {
		wrong.Add("on, allow", strconv.Itoa(max(len(f.On), len(f.Allow)))+" entries", "each value once")
	}
	if strings.TrimSpace(f.Query) != "" && !f.Has(OnAlert) && !f.Has(OnAlertChanged) {
		wrong.Add("query", f.Query, "only together with the triggers alert and alert.changed")
	}
	if f.Confirm && !f.Has(OnDemand) {
		wrong.Add("confirm", "true", "only together with the trigger demand")
	}
	if f.MaxTLP != "" && !f.MaxTLP.Valid() {
		wrong.Add("max_tlp", string(f.MaxTLP), TLPForm)
	}
	if f.From != "" && !f.From.Valid() {
		wrong.Add("from", string(f.From), SiteIDForm)
	}
	if f.From != "" && len(f.Name) > maxReleasedName {
		wrong.Add("name", f.Name, "at most "+itoa(maxReleasedName)+" characters for a function that takes releases")
	}
	if f.Auto && f.From == "" {
		wrong.Add("auto", "true", "only together with from")
	}
	if f.Auto && f.MaxTLP.Valid() && f.MaxTLP.Stricter(TLPAmber) {
		wrong.Add("auto", "true", "only with a max_tlp up to amber, because the publisher could read all that the "+
			"function sees")
	}
	for _, n := range []struct {
		field       string
		value, most int
	}{
		{"every_seconds", f.EverySeconds, 366 * 24 * 3600},
		{"timeout_seconds", f.TimeoutSeconds, int(MaxFunctionTimeout / time.Second)},
		{"parallel", f.Parallel, MaxFunctionParallel},
		{"per_minute", f.PerMinute, 1_000_000},
		{"attempts", f.Attempts, MaxFunctionAttempts},
	} {
		if n.value < 0 || n.value > n.most {
			wrong.Add(n.field, strconv.Itoa(n.value), "a number from 1 to "+strconv.Itoa(n.most))
		}
	}
	return wrong.Err("the function is not valid")
}

// FunctionState says whether a function does its work.
type FunctionState string

// The states of a function.
const (
	FunctionOK        FunctionState = "ok"
	FunctionNoReplica FunctionState = "no_replica" // no replica runs
	FunctionFailing   FunctionState = "failing"    // the last call has failed
	FunctionBehind    FunctionState = "behind"     // an event has waited for longer than [FunctionBehindAfter]
)

// FunctionBehindAfter is the waiting time of an event from which its function is [FunctionBehind].
const FunctionBehindAfter = 5 * time.Minute

// FunctionStatus is the state of a built-in or own function. The counts of an own function begin when it is added, and
// those of a built-in function when its replicas start.
type FunctionStatus struct {
	Name        string `json:"name"`
	Description string `json:"description"`
	// Definition is nil for a built-in function.
	Definition *OwnFunction  `json:"definition,omitempty"`
	State      FunctionState `json:"state"`
	// Problem is the cause of a state other than [FunctionOK], with the next step.
	Problem string `json:"problem,omitempty"`
	// Replicas is the number of replicas that answer the discovery of NATS micro.
	Replicas int `json:"replicas"`
	// Machines has the names of their machines, separated by commas.
	Machines string `json:"machines,omitempty"`
	// Versions are those of the replicas of an own function, separated by commas.
	Versions string `json:"versions,omitempty"`
	// Release is nil unless the function takes releases.
	Release *FollowedRelease `json:"release,omitempty"`
	// PerMinute is the number of events that an own function has finished in the last minute. For a built-in function, it
	// is the average number of calls since its start.
	PerMinute float64 `json:"per_minute"`
	Calls     int64   `json:"calls"`  // including those that have failed
	Errors    int64   `json:"errors"` // failed calls
	// CallSeconds is the total time of the calls of an own function.
	CallSeconds float64 `json:"call_seconds,omitempty"`
	// Waiting is the number of events without a result, and WaitingSince the time of the oldest one. Those of a replay do
	// not count for WaitingSince.
	Waiting      int64      `json:"waiting"`
	WaitingSince *time.Time `json:"waiting_since,omitempty"`
	DeadLetters  int64      `json:"dead_letters"` // events that have become dead letters
	Expired      int64      `json:"expired"`      // events that have waited for longer than [FunctionCallExpiry]
	// Withheld is the number of events that the function was not allowed to see.
	Withheld      int64      `json:"withheld"`
	LastSuccessAt *time.Time `json:"last_success_at,omitempty"`
	LastError     string     `json:"last_error,omitempty"`
	LastErrorAt   *time.Time `json:"last_error_at,omitempty"`
	LastExpiredAt *time.Time `json:"last_expired_at,omitempty"`
	// UnreachableSince is set while calls find no replica.
	UnreachableSince *time.Time `json:"unreachable_since,omitempty"`
}

// VersionList returns the versions of the replicas.
func (s FunctionStatus) VersionList() []string {
	return strings.FieldsFunc(s.Versions, func(r rune) bool { return r == ',' })
}

// Assess sets the state and the problem of an own function from its other fields. A program that does not answer the
// discovery, such as `nats reply`, counts as running for a minute after each answer.
func (s *FunctionStatus) Assess(now time.Time) {
	isAfter := func(a, b *time.Time) bool { return a != nil && (b == nil || a.After(*b)) }
	recently := new(now.Add(-time.Minute))
	hasAnswered := s.UnreachableSince == nil && (isAfter(s.LastSuccessAt, recently) || isAfter(s.LastErrorAt, recently))
	if r := s.Release; r != nil && r.State == ReleaseRunning && !slices.Contains(s.VersionList(), r.Accepted) {
		r.State = ReleaseNoRunner
	}
	switch {
	case s.Replicas == 0 && s.Release != nil:
		reason, _ := s.Release.Advice(*s.Definition)
		s.State, s.Problem = FunctionNoReplica, reason+": see `auroramesh functions status "+s.Name+"`"
	case s.Replicas == 0 && !hasAnswered:
		s.State, s.Problem = FunctionNoReplica, "no replica runs: start one, for example with `auroramesh functions run "+
			s.Name+" -- COMMAND`"
	case isAfter(s.LastErrorAt, s.LastSuccessAt):
		s.State, s.Problem = FunctionFailing, "the last call has failed: "+s.LastError
	case s.WaitingSince != nil && now.Sub(*s.WaitingSince) > FunctionBehindAfter:
		s.State, s.Problem = FunctionBehind, "events have waited for "+now.Sub(*s.WaitingSince).Round(time.Minute).String()+
			": start more replicas, or raise the limits for parallel calls and the rate"
	default:
		s.State, s.Problem = FunctionOK, ""
	}
}
