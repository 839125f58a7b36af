-- The lists that contain the value of an indicator of this site, except the one in indicators.list.
CREATE TABLE indicator_listings (
    list         TEXT NOT NULL,
    indicator_id TEXT NOT NULL,
    reason       TEXT NOT NULL,
    tlp          TEXT NOT NULL,
    until        INTEGER NOT NULL,
    updated_at   INTEGER NOT NULL,
    PRIMARY KEY (list, indicator_id)
) STRICT;
CREATE INDEX indicator_listings_indicator ON indicator_listings (indicator_id);

-- The values of lists that a person has withdrawn. Imports do not add them again.
CREATE TABLE indicator_exclusions (
    indicator_id TEXT PRIMARY KEY,
    until        INTEGER NOT NULL -- the latest end that a list has given the value
) STRICT;
