package federation

import "time"

// ProblemKind is the kind of a [SiteProblem], such as "source" or "database". Later versions can add kinds.
type ProblemKind string

// maxProblemKinds is the highest number of kinds in a heartbeat.
const maxProblemKinds = 64

// SiteProblem is a state that makes a site blind or mute, or soon will. The faults of links are a [MeshFinding].
type SiteProblem struct {
	Site SiteID      `json:"site_id"`
	Kind ProblemKind `json:"kind"`
	// Subject distinguishes the problems of one kind, such as the name of a source. It can be empty.
	Subject string `json:"subject,omitempty"`
	// Title says what is wrong, without a full stop. Detail and NextStep are whole sentences. None of them has content of
	// alerts.
	Title    string `json:"title"`
	Detail   string `json:"detail"`
	NextStep string `json:"next_step"`
	// Quote is the text of an error, or the title of a rule. It can have restricted content.
	Quote string `json:"quote,omitempty"`
	// Query selects the alerts of a storm. It can have restricted content too.
	Query string `json:"query,omitempty"`
	// Since is when the problem began. It is zero if unknown.
	Since time.Time `json:"since,omitzero"`
}

// SiteProblems lists the problems of a site, worst first, and then those that its peers report. A check that has not
// answered is a problem too, so an empty list means that there is none.
type SiteProblems struct {
	Items []SiteProblem `json:"items"`
}
