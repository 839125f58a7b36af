-- What enrolled sites did that only another site may do. One row has the last one of a kind and the number of all.
CREATE TABLE violations (
    site  TEXT    NOT NULL,
    kind  TEXT    NOT NULL,
    value TEXT    NOT NULL,
    count INTEGER NOT NULL,
    at    INTEGER NOT NULL,
    PRIMARY KEY (site, kind)
) STRICT;
