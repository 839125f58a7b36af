# OpenSearch, such as the indexer of Wazuh: the search API.
# Only _id is unique in each index, and sorting by it fills the heap of the server. So documents with the same time are
# read by their offset. The preference selects the same replicas for each page, which keeps their order.
parameters:
  url: ""
  index: wazuh-alerts-*
  query: "*"
request:
  method: POST
  url: ${url}/${index}/_search
  query:
    allow_no_indices: "false"
    allow_partial_search_results: "false"
    preference: auroramesh
  body: |
    {
      "size": 200,
      "query": {"bool": {"filter": [
        {"range": {"@timestamp": {"gte": "${from}"}}},
        {"query_string": {"query": "${query}"}}
      ]}},
      "sort": [{"@timestamp": "asc"}]
    }
records: hits.hits
changed: sort.0
errors: _shards.failures
next:
  offset: true
  into: from
