-- What enrolled sites did that only another site may do. One row has the last one of a kind and the number of all.
CREATE TABLE violations (
    site  text COLLATE "C" NOT NULL,
    kind  text COLLATE "C" NOT NULL,
    value text        NOT NULL,
    count bigint      NOT NULL,
    at    timestamptz NOT NULL,
    PRIMARY KEY (site, kind)
);
