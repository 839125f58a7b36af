-- The times in which a site had a problem, for the shift report. A title has no content of alerts.
CREATE TABLE incidents (
    site     TEXT NOT NULL,
    kind     TEXT NOT NULL,
    title    TEXT NOT NULL,
    began_at INTEGER NOT NULL,
    ended_at INTEGER,
    PRIMARY KEY (began_at, site, title)
) STRICT;

CREATE UNIQUE INDEX incidents_ongoing ON incidents (site, title) WHERE ended_at IS NULL;
