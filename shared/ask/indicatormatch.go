package ask

import "github.com/auroramesh/auroramesh/shared/federation"

// Endpoints of the function "indicators" that join indicators and alerts. They omit the values of allow lists.
var (
	IndicatorsInAlerts = Endpoint[AlertsByID, List[federation.IndicatorMatch]]{
		Function: Indicators, Name: "inalerts", Doc: "list the active indicators that match the given alerts",
	}
	MatchedIndicators = Endpoint[None, List[IndicatorInput]]{
		Function: Indicators, Name: "matched", Doc: "list the values of the active indicators that match a stored alert",
	}
)
