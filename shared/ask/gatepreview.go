package ask

import "fmt"

// GatePreview compares a new gate with the present one.
type GatePreview struct {
	Compared int          `json:"compared" doc:"Number of stored alerts that were compared: the newest 200 of the sending site"`
	Before   int          `json:"before" doc:"How many of them the present gate admits"`
	After    int          `json:"after" doc:"How many of them the new gate admits"`
	Changes  []GateEffect `json:"changes" doc:"The alerts that the gates treat differently, newest first"`
	Warnings []string     `json:"warnings,omitempty" doc:"The names in the new gate that match no known sensor"`
}

// GateEffect describes how a new gate would change the sharing of one alert.
type GateEffect struct {
	ID     string `json:"id" doc:"ID of the alert"`
	Title  string `json:"title" doc:"Its title"`
	Before string `json:"before" doc:"Decision of the present gate"`
	After  string `json:"after" doc:"Decision of the new gate"`
}

// Summary returns the numbers as a sentence.
func (p GatePreview) Summary() string {
	return fmt.Sprintf("Newest alerts compared: %d. The present gate admits %d, and the new one %d.", p.Compared,
		p.Before, p.After)
}
