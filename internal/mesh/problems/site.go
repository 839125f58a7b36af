package problems

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/certificate"
	"github.com/auroramesh/auroramesh/internal/mesh/meshmap"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	// maxDelay is the time for which a notification may wait after it is due.
	maxDelay = 5 * time.Minute
	// maxOutboxAge is the time for which a message may wait until it is published.
	maxOutboxAge = time.Minute
	// A disk is nearly full if less than minFreePercent and less than minFreeBytes are free.
	minFreePercent, minFreeBytes = 5, 5e9
)

func sentence(text string) string {
	if text == "" {
		return ""
	}
	return strings.ToUpper(text[:1]) + strings.TrimSuffix(text[1:], ".") + "."
}

// OfFailedCheck returns the problem that the state of something is unknown.
func OfFailedCheck(what string, err error) Problem {
	return Problem{
		Kind: Unchecked, Subject: what, Title: "This site cannot check its " + what,
		Detail: sentence(fault.Of(err).Message), NextStep: "If this lasts, check the log and the load of the site.",
	}
}

// OfStopped returns the problem of a built-in function without a replica.
func OfStopped(name string) Problem {
	return Problem{
		Kind: Function, Subject: name, Title: "The function " + name + " does not answer",
		Detail:   "No replica of the function " + name + " runs.",
		NextStep: "Start it: auroramesh run " + name + ". If it runs, check its log.",
	}
}

// OfDatabase returns the problem of a database that is not ready.
func OfDatabase(err error) Problem {
	return Problem{
		Kind: Database, Title: "This site " + Phrase(Database), Detail: sentence(fault.Of(err).Message),
		NextStep: "Check that the database runs and has free disk space, and that DATABASE_URL names its primary server.",
	}
}

// Downtime is the kind of [OfDowntime]. It is not in [Kinds], because a site knows of it only afterwards.
const Downtime federation.ProblemKind = "downtime"

// OfDowntime returns the past problem that this site has stored no heartbeat after the given one.
func OfDowntime(own federation.SiteID, lastHeartbeat time.Time) Problem {
	return Problem{Site: own, Kind: Downtime, Title: "This site is down, or cannot store data", Since: lastHeartbeat}
}

// OfHolds returns a problem for each hold.
func OfHolds(holds []federation.Hold) (all []Problem) {
	for _, h := range holds {
		p := Problem{
			Kind: Hold, Subject: string(h.Reason), Title: "This site " + Phrase(Hold), Detail: sentence(h.Reason.Cause()),
			NextStep: h.Reason.Solution(), Since: h.Since,
		}
		if h.Reason == federation.HoldRestored {
			p.Kind, p.Title = Suspended, "This site suspends people and API keys"
		}
		all = append(all, p)
	}
	return all
}

// OfOutbox returns a problem if the oldest message in the outbox, if any, has waited too long.
func OfOutbox(oldest *time.Time, now time.Time) []Problem {
	if oldest == nil || now.Sub(*oldest) <= maxOutboxAge {
		return nil
	}
	return []Problem{{
		Kind: Stalled, Title: "This site " + Phrase(Stalled), Since: *oldest,
		Detail:   "Messages wait in its outbox, so peers and targets miss new alerts.",
		NextStep: "Run auroramesh doctor: either alertrelay does not run, or NATS rejects messages.",
	}}
}

// OfSource returns a problem if a source delivers no records. Single rejected or lost records are none.
func OfSource(s federation.SourceStatus) []Problem {
	p := Problem{
		Kind: Source, Subject: s.Name, Title: "The source " + s.Name + " is " + string(s.State),
		Detail: sentence(s.Problem), NextStep: strings.ReplaceAll(s.Solution, "`", ""),
	}
	switch {
	case s.Kind == federation.SourceSettings:
		p.Kind, p.Subject, p.Title = SourcesFile, "", "The file SOURCES_FILE is not valid"
		p.Detail, p.Quote = "Its present version is not in force.", s.Problem
	case s.State == federation.SourceFailing:
		p.Detail, p.Quote = "Its records do not arrive.", s.Problem
	case s.State != federation.SourceSilent && s.State != federation.SourceStopped, s.Problem == SilentSensor:
		return nil
	}
	return []Problem{p}
}

// SilentSensor is the cause of [OfSilentSensor], in the words of the state of a source.
const SilentSensor = "its sensor has raised no alert for the time in silent_sources"

// OfSilentSensor returns the problem of a sensor whose last alert, if any, is older than a target allows.
func OfSilentSensor(name, target string, last time.Time) Problem {
	cause := "Its last alert is too old"
	if last.IsZero() {
		cause = "It has never sent an alert"
	}
	return Problem{
		Kind: Source, Subject: name, Title: "The source " + name + " is silent", Since: last,
		Detail:   cause + ": see silent_sources of the target " + target + ".",
		NextStep: "Check that the product runs and still sends its records here.",
	}
}

// givenUpFor is how long a notification or a call that was given up stays a problem.
const givenUpFor = 24 * time.Hour

// givenUp returns a sentence with the number of notifications or calls that were given up, if the last one is recent.
func givenUp(what string, total int64, last *time.Time, now time.Time) string {
	if last == nil || now.Sub(*last) > givenUpFor {
		return ""
	}
	return fmt.Sprintf(" %s that were given up after seven days: %d.", what, total)
}

// isRoutine reports whether a function runs its newest release, or an earlier one until the next is approved.
func isRoutine(f federation.FunctionStatus) bool {
	return f.Release.State == federation.ReleaseRunning || (f.Release.State == federation.ReleaseWaiting && f.Replicas > 0)
}

// OfFunction returns a problem if an own function does not do its work, or has recently missed events.
func OfFunction(f federation.FunctionStatus, now time.Time) []Problem {
	missed := givenUp("Events", f.Expired, f.LastExpiredAt, now)
	p := Problem{
		Kind: OwnFunction, Subject: f.Name, Title: "The own function " + f.Name,
		Detail: fmt.Sprintf("Waiting events: %d.", f.Waiting) + missed,
	}
	if r := f.Release; r != nil && (r.Problem != "" || !isRoutine(f)) {
		reason, nextStep := r.Advice(*f.Definition)
		p.Title += ": " + cmp.Or(reason, "a release is not in effect")
		p.NextStep, p.Quote = cmp.Or(nextStep, "Release it again at "+string(f.Definition.From)+"."), r.Problem
		if f.State == federation.FunctionFailing {
			p.Detail += " Its last call has failed."
		}
		return []Problem{p}
	}
	switch f.State {
	case federation.FunctionOK:
		if missed == "" {
			return nil
		}
		p.Title += " has missed events"
		p.NextStep = "Run it over the alerts that it has missed: auroramesh functions replay " + f.Name +
			" --query 'received:>14d'. This problem ends a day after the last event has expired."
	case federation.FunctionNoReplica:
		p.Title += " has no replica"
		p.NextStep = "Start it: auroramesh functions run " + f.Name + " -- COMMAND. If it is not needed any more, " +
			"remove it: auroramesh functions remove " + f.Name + "."
	case federation.FunctionFailing:
		p.Title += " has failed in its last call" // without the error, which can contain a secret of the function
		p.NextStep = "Read the error: auroramesh functions. Test the function: auroramesh functions try " + f.Name +
			" ALERT-ID -- COMMAND. Then retry its failed events: auroramesh deadletters retry --function " + f.Name + "."
	case federation.FunctionBehind:
		p.Title += " is behind"
		p.NextStep = "Start more replicas, or raise its limits for parallel calls and the rate."
	default:
		p.Title, p.Quote = p.Title+" has the state "+string(f.State), f.Problem
		p.NextStep = "Check the list of auroramesh functions."
	}
	return []Problem{p}
}

// OfTarget returns a problem if a target fails or is behind. groupFor is the time for which it collects notifications.
func OfTarget(t federation.NotificationTarget, groupFor time.Duration, now time.Time) []Problem {
	p := Problem{
		Subject: t.Name, Title: "Notifications for " + t.Name, Detail: "The target does not accept them.",
		NextStep: "Check the target with auroramesh notify test " + t.Name + ". The site keeps trying.",
	}
	dropped := givenUp("Notifications", int64(t.Dropped), t.LastDroppedAt, now)
	switch oldest := t.OldestPendingAt; {
	case t.FailingSince != nil:
		p.Kind, p.Title, p.Since, p.Quote = Target, p.Title+" fail", *t.FailingSince, t.Error
	case oldest != nil && now.Sub(*oldest) > groupFor+maxDelay:
		p.Kind, p.Title = TargetBehind, p.Title+" are late"
		p.Detail = "The oldest has waited for " + meshmap.Duration(now.Sub(*oldest)) + "."
		p.NextStep = "Check that the target answers quickly, or select fewer alerts for it."
	case dropped != "":
		p.Kind, p.Title, p.Since = Target, p.Title+" were given up", *t.LastDroppedAt
		p.Detail, p.NextStep = "The target accepts new ones.", "Check the queue for alerts that nobody has seen."
	default:
		return nil
	}
	p.Detail += dropped
	if t.Pending > 0 {
		p.Detail += fmt.Sprintf(" Pending notifications: %d.", t.Pending)
	}
	return []Problem{p}
}

// OfTargetsFile returns the problem of an invalid file of targets. It omits the error, which can contain a secret URL.
func OfTargetsFile(effect string) Problem {
	return Problem{
		Kind: TargetsFile, Title: "The file NOTIFY_FILE is not valid", Detail: effect,
		NextStep: "Run auroramesh notify check for the details, and correct the file.",
	}
}

// OfDeadLetters returns a problem if the site has dead letters.
func OfDeadLetters(n uint64) []Problem {
	if n == 0 {
		return nil
	}
	return []Problem{{
		Kind: DeadLetters, Title: "This site " + Phrase(DeadLetters),
		Detail:   fmt.Sprintf("Messages that a function could not process: %d.", n),
		NextStep: "Run auroramesh deadletters for the reasons, then retry or delete the dead letters.",
	}}
}

// OfDisk returns a problem if the disk with a directory is nearly full. free and size are in bytes.
func OfDisk(dir string, free, size uint64) []Problem {
	if free >= minFreeBytes || free*100 >= size*minFreePercent {
		return nil
	}
	return []Problem{{
		Kind: Disk, Subject: dir, Title: "This site " + Phrase(Disk),
		Detail:   fmt.Sprintf("The disk with %s has %d of %d MB free.", dir, free/1e6, size/1e6),
		NextStep: "Free space or enlarge the disk. When it is full, the site cannot store or send alerts.",
	}}
}

// OfCertificates returns a problem for each file with a warning.
func OfCertificates(files certificate.Files, now time.Time) (all []Problem) {
	for _, path := range files {
		for _, warning := range (certificate.Files{path}).Warnings(now) {
			all = append(all, Problem{
				Kind: Certificate, Subject: path, Title: "This site " + Phrase(Certificate), Detail: warning + ".",
				NextStep: "Renew it. If the mesh has issued it, the log of the function renewal says why that fails.",
			})
		}
	}
	return all
}
