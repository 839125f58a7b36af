package federation

// NewCaseAlert returns the body of the entry with which the site own adds a stored alert to a case. If own raised the
// alert, the body contains a copy of it. If the copy is too large for an entry, it has no IOCs, and if necessary only a
// part of the description and the assets.
func NewCaseAlert(own SiteID, a Alert) (CaseAlertBody, error) {
	if a.Origin != nil {
		return CaseAlertBody{Origin: a.Origin.SiteID, ID: a.Origin.AlertID}, nil
	}
	// The other fields are about the work at this site.
	c := Alert{
		ID: a.ID, Version: a.Version, Title: a.Title, Description: a.Description, Severity: a.Severity,
		TLP: a.TLP.OrDefault(), Status: a.Status, Source: a.Source, AssetType: a.AssetType,
		AffectedAssets: orEmpty(a.AffectedAssets), AssetsTotal: a.AssetsTotal, IOCs: orEmpty(a.IOCs),
		MitreTechniques: orEmpty(a.MitreTechniques), ExternalID: a.ExternalID, Occurrences: a.Occurrences,
		ObservedAt: a.ObservedAt, FirstSeenAt: a.FirstSeenAt, LastSeenAt: a.LastSeenAt, CreatedAt: a.CreatedAt,
		UpdatedAt: a.UpdatedAt, ClosedAt: a.ClosedAt,
	}
	body := CaseAlertBody{Origin: own, ID: a.ID, Copy: &c}
	for {
		encoded, err := Marshal(body)
		if err != nil || len(encoded) <= MaxEntryBody {
			return body, err
		}
		switch {
		case len(c.IOCs) > 0:
			body.OmittedIOCs, c.IOCs = len(c.IOCs), []IOC{}
		case c.Brief().Description != c.Description:
			c.Description = c.Brief().Description
		default: // the other fields are small
			c.AffectedAssets = c.AffectedAssets[:len(c.AffectedAssets)/2]
		}
	}
}
