-- The lists that contain the value of an indicator of this site, except the one in indicators.list.
CREATE TABLE indicator_listings (
    list         text COLLATE "C" NOT NULL,
    indicator_id text COLLATE "C" NOT NULL,
    reason       text        NOT NULL,
    tlp          text COLLATE "C" NOT NULL,
    until        timestamptz NOT NULL,
    updated_at   timestamptz NOT NULL,
    PRIMARY KEY (list, indicator_id)
);
CREATE INDEX indicator_listings_indicator ON indicator_listings (indicator_id);

-- The values of lists that a person has withdrawn. Imports do not add them again.
CREATE TABLE indicator_exclusions (
    indicator_id text COLLATE "C" PRIMARY KEY,
    until        timestamptz NOT NULL -- the latest end that a list has given the value
);
