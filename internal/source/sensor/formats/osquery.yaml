format: osquery
product: osquery
note: Results of queries are no alerts, so the site skips them.
when: [hostIdentifier|hostname, unixTime, action|snapshot|diffResults]
