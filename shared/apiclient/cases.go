package apiclient

import (
	"context"
	"net/http"
	"net/url"
	"uuid"

	"github.com/auroramesh/auroramesh/internal/sitelog/logrules"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const casesPath = "/api/v1/cases"

// Cases returns a page of the cases in which the site participates.
func (c *Client) Cases(ctx context.Context, of ask.CaseQuery) (ask.List[federation.Case], error) {
	q := pageQuery(of.Page)
	setGiven(q, map[string]string{"q": of.Text, "status": string(of.Status), "site": string(of.Site),
		"owner": string(of.Owner), "severity": string(of.Severity), "alert": of.Alert, "person": of.Person,
		"id_end": of.IDEnd})
	return get[ask.List[federation.Case]](ctx, c, "listing cases", casesPath, q)
}

// Case returns a case with its whole timeline.
func (c *Client) Case(ctx context.Context, id string) (ask.CaseDocument, error) {
	var d ask.CaseDocument
	if id == "" {
		return d, errNoCase()
	}
	_, err := c.call(ctx, "reading the case", http.MethodGet, casesPath+"/"+url.PathEscape(id), nil, nil, &d)
	if d.Rules > logrules.OfCases { // d lacks the fields that these rules have added
		d.Rules = 0
	}
	return d, err
}

// OpenCase opens a case. Without an ID in n, it creates one, so that a retry opens no second case.
func (c *Client) OpenCase(ctx context.Context, n ask.NewCase) (federation.Case, error) {
	if n.ID == "" {
		n.ID = uuid.New().String()
	}
	return send[federation.Case](ctx, c, "opening the case", http.MethodPost, casesPath, n)
}

// AppendToCase adds an entry to a case and returns the changed case. Without an ID in n, it creates one, so that a
// retry adds no second entry.
func (c *Client) AppendToCase(ctx context.Context, id string, n ask.CaseInput) (federation.Case, error) {
	if id == "" {
		return federation.Case{}, errNoCase()
	}
	if n.ID == "" {
		n.ID = uuid.New().String()
	}
	return send[federation.Case](ctx, c, "changing the case", http.MethodPost,
		casesPath+"/"+url.PathEscape(id)+"/timeline", n)
}

// CaseValues returns the IOCs and assets of a case and of its alerts, and the other cases with one of the IOCs.
func (c *Client) CaseValues(ctx context.Context, id string) (federation.CaseValues, error) {
	if id == "" {
		return federation.CaseValues{}, errNoCase()
	}
	return get[federation.CaseValues](ctx, c, "reading the values of the case",
		casesPath+"/"+url.PathEscape(id)+"/values", nil)
}

// WatchCase adds IOCs of a case as indicators.
func (c *Client) WatchCase(ctx context.Context, id string, n ask.CaseIndicators) (ask.IndicatorsAdded, error) {
	if id == "" {
		return ask.IndicatorsAdded{}, errNoCase()
	}
	return send[ask.IndicatorsAdded](ctx, c, "adding indicators", http.MethodPost,
		casesPath+"/"+url.PathEscape(id)+"/indicators", n)
}

func errNoCase() error { return fault.New(fault.NotFound, "there is no case with this id") }
