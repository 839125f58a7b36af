-- The newest signed statement of each site about its audiences, including that of this site.
CREATE TABLE audience_statements (
    site      text COLLATE "C" PRIMARY KEY,
    number    bigint NOT NULL,
    rules     bigint NOT NULL,
    signed    text NOT NULL,
    forgotten boolean NOT NULL -- a person has once deleted the site here
);

-- The newest signed message about an alert of a peer. Hubs store all of them, other sites only retractions.
CREATE TABLE signed_alerts (
    origin    text COLLATE "C" NOT NULL,
    raised_at timestamptz NOT NULL,
    alert_id  text COLLATE "C" NOT NULL,
    version   bigint NOT NULL,
    rank      bigint NOT NULL, -- of the severity; 100: a retraction
    size      bigint NOT NULL,
    stored_at timestamptz NOT NULL,
    audience  text NOT NULL,
    proof     text NOT NULL,
    payload   text NOT NULL,
    PRIMARY KEY (origin, raised_at, alert_id)
) WITH (toast_tuple_target = 8160); -- compressing each message would slow the hub down
CREATE INDEX signed_retractions ON signed_alerts (origin, raised_at, alert_id) WHERE rank = 100;

-- The end of the page of the origin's log that had the entry; 0: unknown.
ALTER TABLE site_log ADD COLUMN origin_position bigint NOT NULL DEFAULT 0;
-- The position at which this site offers the entry in place of its origin; 0: none.
ALTER TABLE site_log ADD COLUMN forward_position bigint NOT NULL DEFAULT 0;
CREATE INDEX site_log_forwarded ON site_log (forward_position) WHERE forward_position > 0;
CREATE INDEX site_log_unforwarded ON site_log (about_site, id) WHERE forward_position = 0 AND about_site <> '';

-- JSON of what the peer had of other sites at its last request.
ALTER TABLE log_peers ADD COLUMN reader text NOT NULL DEFAULT '{}';
