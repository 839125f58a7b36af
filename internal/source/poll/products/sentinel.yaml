# Microsoft Sentinel: "Incidents - List" and "Incidents - List Entities" of Azure Resource Manager.
parameters:
  tenant: ""
  workspace: ""
  url: https://management.azure.com
  login_url: https://login.microsoftonline.com
oauth:
  token_url: ${login_url}/${tenant}/oauth2/v2.0/token
  scope: ${url}/.default
request:
  url: ${url}${workspace}/providers/Microsoft.SecurityInsights/incidents
  query:
    api-version: "2024-09-01"
    $filter: properties/lastModifiedTimeUtc ge ${from}
    $orderby: properties/lastModifiedTimeUtc asc
    $top: "50"
records: value
changed: properties.lastModifiedTimeUtc
next:
  link: nextLink
details:
  request:
    method: POST
    url: ${url}${workspace}/providers/Microsoft.SecurityInsights/incidents/${record.name}/entities
    query:
      api-version: "2024-09-01"
  from: entities
  into: properties.relatedEntities
