# Microsoft Defender XDR: "List alerts_v2" of Microsoft Graph v1.0.
# Its reference omits $orderby, but the API accepts it (elastic/integrations#20348). Pages end after 6,000 alerts.
# A page can be empty and still have a link.
parameters:
  tenant: ""
  url: https://graph.microsoft.com
  login_url: https://login.microsoftonline.com
oauth:
  token_url: ${login_url}/${tenant}/oauth2/v2.0/token
  scope: ${url}/.default
request:
  url: ${url}/v1.0/security/alerts_v2
  query:
    $filter: lastUpdateDateTime ge ${from}
    $orderby: lastUpdateDateTime asc
    $top: "200"
  headers:
    Prefer: include-unknown-enum-members
records: value
changed: lastUpdateDateTime
next:
  link: "@odata.nextLink"
