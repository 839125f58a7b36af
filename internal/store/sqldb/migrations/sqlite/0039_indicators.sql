-- Values that all sites watch for. Each row is the last state of an indicator; the entries about it are in site_log.
CREATE TABLE indicators (
    id          TEXT    PRIMARY KEY, -- hash of site, type and value
    stix_id     TEXT    NOT NULL,
    site        TEXT    NOT NULL, -- the one that added the indicator
    type        TEXT    NOT NULL,
    value       TEXT    NOT NULL,
    head        TEXT    NOT NULL, -- as in alert_marks
    reason      TEXT    NOT NULL,
    list        TEXT    NOT NULL, -- the import that maintains the indicator, or empty
    tlp         TEXT    NOT NULL,
    person      TEXT    NOT NULL,
    verified    INTEGER NOT NULL,
    until       INTEGER NOT NULL,
    withdrawn   INTEGER NOT NULL,
    created_at  INTEGER NOT NULL, -- by the clock of the site
    updated_at  INTEGER NOT NULL, -- by the clock of the site
    added_at    INTEGER NOT NULL, -- when the last change arrived here; no two rows have the same time
    ord         INTEGER NOT NULL, -- of the last entry
    entry_id    TEXT    NOT NULL, -- the last entry
    search_at   INTEGER, -- when the stored alerts are to be searched; NULL: not before a new alert matches
    reported_at INTEGER, -- when they were searched
    seen_at     INTEGER  -- the newest record of the alerts with the value, at any site
) STRICT;
CREATE UNIQUE INDEX indicators_added ON indicators (added_at);
CREATE INDEX indicators_head ON indicators (head);
CREATE INDEX indicators_search ON indicators (search_at) WHERE search_at IS NOT NULL;

-- Which sites have alerts with an indicator.
CREATE TABLE sightings (
    indicator_id TEXT NOT NULL,
    site         TEXT NOT NULL,
    ord          INTEGER NOT NULL, -- of the entry with the sighting; 0: this site has searched itself
    found        TEXT NOT NULL, -- JSON of the sighting
    reported     TEXT NOT NULL, -- JSON of what this site has last reported to the site that added the indicator
    PRIMARY KEY (indicator_id, site)
) STRICT;

-- The time up to which new alerts have been compared with the indicators.
CREATE TABLE indicator_watch (
    one         INTEGER PRIMARY KEY,
    compared_to INTEGER
) STRICT;
INSERT INTO indicator_watch (one) VALUES (1);

ALTER TABLE site_log_head ADD COLUMN added_at INTEGER; -- the highest added_at that an indicator has got
