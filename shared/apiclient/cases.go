package apiclient

import (
	"context"
	"net/http"
	"net/url"

	"github.com/google/uuid"

	"github.com/auroramesh/auroramesh/internal/rules/logrules"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const casesPath = "/api/v1/cases"

// Cases returns a page of the cases in which the site participates.
func (c *Client) Cases(ctx context.Context, of ask.CaseQuery) (ask.List[federation.Case], error) {
	q := pageQuery(of.Page)
	for name, value := range map[string]string{"q": of.Text, "status": string(of.Status), "site": string(of.Site),
		"owner": string(of.Owner), "severity": string(of.Severity), "alert": of.Alert, "person": of.Person,
		"id_end": of.IDEnd} {
		if value != "" {
			q.Set(name, value)
		}
	}
	var list ask.List[federation.Case]
	_, err := c.call(ctx, "listing cases", http.MethodGet, casesPath, q, nil, &list)
	return list, err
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
	var opened federation.Case
	if n.ID == "" {
		n.ID = uuid.NewString()
	}
	_, err := c.call(ctx, "opening the case", http.MethodPost, casesPath, nil, n, &opened)
	return opened, err
}

// AppendToCase adds an entry to a case and returns the changed case. Without an ID in n, it creates one, so that a
// retry adds no second entry.
func (c *Client) AppendToCase(ctx context.Context, id string, n ask.CaseInput) (federation.Case, error) {
	var changed federation.Case
	if id == "" {
		return changed, errNoCase()
	}
	if n.ID == "" {
		n.ID = uuid.NewString()
	}
	_, err := c.call(ctx, "changing the case", http.MethodPost, casesPath+"/"+url.PathEscape(id)+"/timeline", nil, n,
		&changed)
	return changed, err
}

// CaseValues returns the IOCs and assets of a case and of its alerts, and the other cases with one of the IOCs.
func (c *Client) CaseValues(ctx context.Context, id string) (values federation.CaseValues, err error) {
	if id == "" {
		return values, errNoCase()
	}
	_, err = c.call(ctx, "reading the values of the case", http.MethodGet, casesPath+"/"+url.PathEscape(id)+"/values",
		nil, nil, &values)
	return values, err
}

// WatchCase adds IOCs of a case as indicators.
func (c *Client) WatchCase(ctx context.Context, id string, n ask.CaseIndicators) (ask.IndicatorsAdded, error) {
	var added ask.IndicatorsAdded
	if id == "" {
		return added, errNoCase()
	}
	_, err := c.call(ctx, "adding indicators", http.MethodPost, casesPath+"/"+url.PathEscape(id)+"/indicators", nil, n,
		&added)
	return added, err
}

func errNoCase() error { return fault.New(fault.NotFound, "there is no case with this id") }
