package ask

import (
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Sources is the name of the function that runs the sources of records.
const Sources = "sources"

// The endpoints of the function [Sources].
var (
	ListSources = Endpoint[SourcesQuery, SourceList]{
		Function: Sources, Name: "list", Doc: "return the state of each source and each sender",
	}
	RejectedRecords = Endpoint[RejectedQuery, RejectedRecordList]{
		Function: Sources, Name: "rejected", Doc: "list the rejected records of the last day, newest first",
	}
	ReportSender = Endpoint[federation.SourceReport, None]{
		Function: Sources, Name: "report", Doc: "add the counts of a sender of HTTP requests",
	}
)

// SourcesQuery is the request of [ListSources].
type SourcesQuery struct {
	// HideErrors omits the texts of errors and notes, which can quote a record.
	HideErrors bool `json:"hide_errors,omitempty"`
}

// SourceList contains the sources in the order of their file, followed by the other senders by name.
type SourceList struct {
	Items []federation.SourceStatus `json:"items"`
}

// MaxSourceName is the maximum length of the name of a source in characters.
const MaxSourceName = 300

// RejectedQuery is the request of [RejectedRecords].
type RejectedQuery struct {
	Source string `json:"source,omitempty"` // empty: all sources
}

// Validate returns an error for a name that no source can have.
func (q RejectedQuery) Validate() error {
	var wrong fault.Fields
	if !validText(q.Source, MaxSourceName) {
		wrong.Add("source", q.Source, "the name of a source")
	}
	return wrong.Err("the request is not valid")
}

// RejectedRecordList contains up to 100 rejected records, newest first.
type RejectedRecordList struct {
	Items []federation.RejectedRecord `json:"items"`
}
