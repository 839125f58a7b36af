-- The newest signed statement of each site about its audiences, including that of this site.
CREATE TABLE audience_statements (
    site      TEXT PRIMARY KEY,
    number    INTEGER NOT NULL,
    rules     INTEGER NOT NULL,
    signed    TEXT NOT NULL,
    forgotten INTEGER NOT NULL -- a person has once deleted the site here
) STRICT;

-- The newest signed message about an alert of a peer. Hubs store all of them, other sites only retractions.
CREATE TABLE signed_alerts (
    origin    TEXT NOT NULL,
    raised_at INTEGER NOT NULL,
    alert_id  TEXT NOT NULL,
    version   INTEGER NOT NULL,
    rank      INTEGER NOT NULL, -- of the severity; 100: a retraction
    size      INTEGER NOT NULL,
    stored_at INTEGER NOT NULL,
    audience  TEXT NOT NULL,
    proof     TEXT NOT NULL,
    payload   TEXT NOT NULL,
    PRIMARY KEY (origin, raised_at, alert_id)
) STRICT;
CREATE INDEX signed_retractions ON signed_alerts (origin, raised_at, alert_id) WHERE rank = 100;

-- The end of the page of the origin's log that had the entry; 0: unknown.
ALTER TABLE site_log ADD COLUMN origin_position INTEGER NOT NULL DEFAULT 0;
-- The position at which this site offers the entry in place of its origin; 0: none.
ALTER TABLE site_log ADD COLUMN forward_position INTEGER NOT NULL DEFAULT 0;
CREATE INDEX site_log_forwarded ON site_log (forward_position) WHERE forward_position > 0;
CREATE INDEX site_log_unforwarded ON site_log (about_site, id) WHERE forward_position = 0 AND about_site <> '';

-- JSON of what the peer had of other sites at its last request.
ALTER TABLE log_peers ADD COLUMN reader TEXT NOT NULL DEFAULT '{}';
