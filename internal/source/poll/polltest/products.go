package polltest

import (
	"cmp"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
)

func oldestFirst(a, b Record) int {
	return cmp.Or(cmp.Compare(a.Created.UnixMilli(), b.Created.UnixMilli()), cmp.Compare(a.ID, b.ID))
}

// defender is "List alerts_v2" of Microsoft Graph.
func (s *Server) defender(r *http.Request) (int, object) {
	q := r.URL.Query()
	all, ok := s.changedSince(q.Get("$filter"), "lastUpdateDateTime ge ", "")
	if !ok || r.Method != http.MethodGet || r.URL.Path != "/v1.0/security/alerts_v2" ||
		q.Get("$orderby") != "lastUpdateDateTime asc" || isTooDeep(q.Get("$skiptoken")) {
		return failure(http.StatusBadRequest, "invalid request")
	}
	page, next := s.pageAt(all, q.Get("$skiptoken"))
	values := []object{}
	for _, a := range page {
		values = append(values, object{
			"id": a.ID, "title": "Alert " + a.ID, "severity": "high", "status": a.status("new", "resolved"),
			"createdDateTime": a.Created, "lastActivityDateTime": a.Created, "lastUpdateDateTime": a.Updated,
			"evidence": []object{{"deviceDnsName": "pc-" + a.ID}},
		})
	}
	response := object{"value": values}
	if q.Set("$skiptoken", next); next != "" {
		response["@odata.nextLink"] = s.URL + r.URL.Path + "?" + q.Encode()
	}
	return http.StatusOK, response
}

// sentinel is "Incidents - List" and "Incidents - List Entities" of Azure Resource Manager.
func (s *Server) sentinel(r *http.Request) (int, object) {
	q := r.URL.Query()
	rest, ok := strings.CutPrefix(r.URL.Path, workspace+"/providers/Microsoft.SecurityInsights/incidents")
	if !ok || q.Get("api-version") != "2024-09-01" {
		return failure(http.StatusBadRequest, "invalid path or api-version")
	}
	if id, ok := strings.CutSuffix(rest, "/entities"); ok && r.Method == http.MethodPost {
		s.counts.Details++
		return http.StatusOK, object{"entities": []object{{"kind": "Host", "properties": object{"hostName": "pc-" + id[1:]}}}}
	}
	all, ok := s.changedSince(q.Get("$filter"), "properties/lastModifiedTimeUtc ge ", "")
	if !ok || rest != "" || r.Method != http.MethodGet || q.Get("$orderby") != "properties/lastModifiedTimeUtc asc" ||
		isTooDeep(q.Get("$skipToken")) {
		return failure(http.StatusBadRequest, "invalid request")
	}
	page, next := s.pageAt(all, q.Get("$skipToken"))
	values := []object{}
	for _, a := range page {
		values = append(values, object{"name": a.ID, "properties": object{
			"title": "Alert " + a.ID, "severity": "High", "status": a.status("New", "Closed"), "incidentNumber": 1,
			"createdTimeUtc": a.Created, "lastModifiedTimeUtc": a.Updated,
		}})
	}
	response := object{"value": values}
	if q.Set("$skipToken", next); next != "" {
		query, _ := url.QueryUnescape(q.Encode()) // Azure does not escape the link
		response["nextLink"] = s.URL + r.URL.Path + "?" + query
	}
	return http.StatusOK, response
}

// crowdstrike is PostCombinedAlertsV1 of Falcon.
func (s *Server) crowdstrike(r *http.Request) (int, object) {
	var body struct {
		Filter, Sort, After string
		Limit               int
	}
	err := json.NewDecoder(r.Body).Decode(&body)
	all, ok := s.changedSince(body.Filter, "updated_timestamp:>='", "'+(product:!'automated-lead-context')")
	if err != nil || !ok || r.Method != http.MethodPost || r.URL.Path != "/alerts/combined/alerts/v1" ||
		body.Sort != "updated_timestamp|asc" || isTooDeep(body.After) || body.Limit > 1000 {
		return failure(http.StatusBadRequest, "invalid request")
	}
	page, next := s.pageAt(all, body.After)
	var resources []object
	for _, a := range page {
		resources = append(resources, object{
			"composite_id": a.ID, "display_name": "Alert " + a.ID, "severity": 70, "status": a.status("new", "closed"),
			"timestamp": a.Created, "updated_timestamp": a.Updated, "device": object{"hostname": "pc-" + a.ID},
		})
	}
	return http.StatusOK, object{
		"meta": object{"pagination": object{"after": next}}, "resources": resources, "errors": []object{},
	}
}

// search is the search API of Elasticsearch, with alerts of Elastic Security, or of OpenSearch, with those of Wazuh.
func (s *Server) search(r *http.Request) (int, object) {
	type clause struct {
		Range map[string]struct{ Gte time.Time }
	}
	var body struct {
		Query struct {
			Bool struct {
				Should, Filter []clause
				Minimum        int `json:"minimum_should_match"`
			}
		}
		From        int
		Sort        []map[string]json.RawMessage
		SearchAfter []json.RawMessage `json:"search_after"`
	}
	index, sortFields := "/wazuh-alerts-*", 1
	if s.Product == "elastic" {
		index, sortFields = "/.alerts-security.alerts-*", 2
	}
	if json.NewDecoder(r.Body).Decode(&body) != nil || r.URL.Path != index+"/_search" || len(body.Sort) != sortFields ||
		string(body.Sort[0]["@timestamp"]) != `"asc"` || sortFields == 2 && body.Sort[1]["kibana.alert.uuid"] == nil ||
		body.From > MaxDepth || body.Query.Bool.Minimum != min(len(body.Query.Bool.Should), 1) {
		return failure(http.StatusBadRequest, "invalid request")
	}
	var after Record
	if len(body.SearchAfter) == 2 {
		var milliseconds int64
		if json.Unmarshal(body.SearchAfter[0], &milliseconds) != nil ||
			json.Unmarshal(body.SearchAfter[1], &after.ID) != nil {
			return failure(http.StatusBadRequest, "invalid search_after")
		}
		after.Created = time.UnixMilli(milliseconds)
	}
	hits := []object{}
	for _, a := range slices.SortedFunc(slices.Values(s.records), oldestFirst) {
		times := map[string]time.Time{"@timestamp": a.Created}
		if a.Updated.After(a.Created) {
			times["kibana.alert.workflow_status_updated_at"] = a.Updated
		}
		isInRange := func(c clause) bool {
			for field, limits := range c.Range {
				return !times[field].Before(limits.Gte)
			}
			return false
		}
		if len(hits) < body.From+pageSize && oldestFirst(a, after) > 0 &&
			slices.ContainsFunc(slices.Concat(body.Query.Bool.Should, body.Query.Bool.Filter), isInRange) {
			sort := []any{a.Created.UnixMilli(), a.ID}[:sortFields]
			hits = append(hits, object{"_id": a.ID, "_source": s.document(a), "sort": sort})
		}
	}
	if hits = hits[min(body.From, len(hits)):]; len(hits) == 0 {
		s.counts.EmptyPages++
	}
	return http.StatusOK, object{"timed_out": false, "_shards": object{"failed": 0}, "hits": object{"hits": hits}}
}

func (s *Server) document(a Record) object {
	if s.Product == "elastic" {
		return object{
			"@timestamp": a.Created, "kibana.alert.uuid": a.ID, "kibana.alert.rule.name": "Alert " + a.ID,
			"kibana.alert.severity": "high", "kibana.alert.workflow_status": a.status("open", "closed"),
			"host": object{"name": "pc-" + a.ID}, "kibana.alert.workflow_status_updated_at": a.Updated,
		}
	}
	return object{
		"@timestamp": a.Created, "timestamp": a.Created, "id": a.ID, "agent": object{"id": "001", "name": "pc-" + a.ID},
		"rule": object{"id": "5712", "level": 12, "description": "Alert " + a.ID},
	}
}
