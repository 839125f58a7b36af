# Elastic Security: the search API of Elasticsearch, with search_after.
# A new status does not change @timestamp, so older alerts with a new status come first.
# Elasticsearch 8 cannot sort by _id. Building blocks are input for other rules, and Kibana hides them too.
parameters:
  url: ""
  index: .alerts-security.alerts-*
  query: "*"
request:
  method: POST
  url: ${url}/${index}/_search
  query:
    allow_no_indices: "false"
    allow_partial_search_results: "false"
  body: |
    {
      "size": 200,
      "query": {"bool": {"should": [
        {"range": {"@timestamp": {"gte": "${from}"}}},
        {"range": {"kibana.alert.workflow_status_updated_at": {"gte": "${from}"}}}
      ],
        "minimum_should_match": 1,
        "filter": [{"query_string": {"query": "${query}"}}],
        "must_not": [{"exists": {"field": "kibana.alert.building_block_type"}}]
      }},
      "sort": [{"@timestamp": "asc"}, {"kibana.alert.uuid": {"order": "asc", "unmapped_type": "keyword"}}]
    }
records: hits.hits
changed: sort.0
errors: _shards.failures
next:
  record_token: sort
  into: search_after
