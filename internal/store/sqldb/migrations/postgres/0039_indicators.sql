-- Values that all sites watch for. Each row is the last state of an indicator; the entries about it are in site_log.
CREATE TABLE indicators (
    id          text COLLATE "C" PRIMARY KEY, -- hash of site, type and value
    stix_id     text COLLATE "C" NOT NULL,
    site        text COLLATE "C" NOT NULL, -- the one that added the indicator
    type        text COLLATE "C" NOT NULL,
    value       text COLLATE "C" NOT NULL,
    head        text COLLATE "C" NOT NULL, -- as in alert_marks
    reason      text        NOT NULL,
    list        text COLLATE "C" NOT NULL, -- the import that maintains the indicator, or empty
    tlp         text COLLATE "C" NOT NULL,
    person      text        NOT NULL,
    verified    boolean     NOT NULL,
    until       timestamptz NOT NULL,
    withdrawn   boolean     NOT NULL,
    created_at  timestamptz NOT NULL, -- by the clock of the site
    updated_at  timestamptz NOT NULL, -- by the clock of the site
    added_at    timestamptz NOT NULL, -- when the last change arrived here; no two rows have the same time
    ord         bigint      NOT NULL, -- of the last entry
    entry_id    text COLLATE "C" NOT NULL, -- the last entry
    search_at   timestamptz, -- when the stored alerts are to be searched; NULL: not before a new alert matches
    reported_at timestamptz, -- when they were searched
    seen_at     timestamptz  -- the newest record of the alerts with the value, at any site
);
CREATE UNIQUE INDEX indicators_added ON indicators (added_at);
CREATE INDEX indicators_head ON indicators (head);
CREATE INDEX indicators_search ON indicators (search_at) WHERE search_at IS NOT NULL;

-- Which sites have alerts with an indicator.
CREATE TABLE sightings (
    indicator_id text COLLATE "C" NOT NULL,
    site         text COLLATE "C" NOT NULL,
    ord          bigint NOT NULL, -- of the entry with the sighting; 0: this site has searched itself
    found        text NOT NULL, -- JSON of the sighting
    reported     text NOT NULL, -- JSON of what this site has last reported to the site that added the indicator
    PRIMARY KEY (indicator_id, site)
);

-- The time up to which new alerts have been compared with the indicators.
CREATE TABLE indicator_watch (
    one         bigint PRIMARY KEY,
    compared_to timestamptz
);
INSERT INTO indicator_watch (one) VALUES (1);

ALTER TABLE site_log_head ADD COLUMN added_at timestamptz; -- the highest added_at that an indicator has got
