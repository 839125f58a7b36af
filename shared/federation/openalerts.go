package federation

import "time"

// OpenAlerts counts the critical and high alerts that one site has raised, and that need work at this site: see
// [WorkNeeded].
type OpenAlerts struct {
	Site     SiteID `json:"site_id"`
	Critical int    `json:"critical"`
	High     int    `json:"high"`
	// OldestCritical is when the oldest open critical alert was raised, by the clock of its site, or nil.
	OldestCritical *time.Time `json:"oldest_critical,omitempty"`
}

// OpenAlertsList contains one entry for each site that has raised open critical or high alerts.
type OpenAlertsList struct {
	Items []OpenAlerts `json:"items"`
	// More is set if there are too many alerts to count. The figures then contain only some of them.
	More bool `json:"more,omitempty"`
}

// Of returns the figures of a site. They are 0 if the site has raised no open alert.
func (l OpenAlertsList) Of(site SiteID) OpenAlerts {
	for _, o := range l.Items {
		if o.Site == site {
			return o
		}
	}
	return OpenAlerts{Site: site}
}
