-- The times in which a site had a problem, for the shift report. A title has no content of alerts.
CREATE TABLE incidents (
    site     text NOT NULL,
    kind     text NOT NULL,
    title    text NOT NULL,
    began_at timestamptz NOT NULL,
    ended_at timestamptz,
    PRIMARY KEY (began_at, site, title)
);

CREATE UNIQUE INDEX incidents_ongoing ON incidents (site, title) WHERE ended_at IS NULL;
