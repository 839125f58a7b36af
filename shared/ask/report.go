package ask

import "github.com/auroramesh/auroramesh/shared/federation"

// ReportPeriod is the period of a report.
type ReportPeriod = federation.ReportPeriod

// ShiftReport returns the report about a period.
var ShiftReport = Endpoint[ReportPeriod, federation.ShiftReport]{
	Function: "alertquery", Name: "report", Doc: "summarise the alerts, cases and link failures of a period",
}
