# CrowdStrike Falcon: the operation PostCombinedAlertsV1.
# The default filter omits the signals of automated leads, which are no alerts.
parameters:
  url: https://api.crowdstrike.com
  filter: "product:!'automated-lead-context'"
oauth:
  token_url: ${url}/oauth2/token
request:
  method: POST
  url: ${url}/alerts/combined/alerts/v1
  body: |
    {"filter": "updated_timestamp:>='${from}'+(${filter})", "sort": "updated_timestamp|asc", "limit": 200}
records: resources
changed: updated_timestamp
errors: errors
next:
  token: meta.pagination.after
  into: after
