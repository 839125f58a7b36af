-- The sources of records, and the senders of HTTP requests.
CREATE TABLE sources (
    name         text COLLATE "C" PRIMARY KEY,
    created_at   timestamptz NOT NULL,
    activity     text NOT NULL, -- JSON
    last_cursor  text NOT NULL,
    worker       text NOT NULL, -- the replica that runs it
    worker_until timestamptz,
    problem      text NOT NULL -- why this replica cannot read or store records, or empty
);

-- The last rejected records of each source.
CREATE TABLE rejected_records (
    id     text COLLATE "C" PRIMARY KEY, -- UUIDv7
    source text COLLATE "C" NOT NULL,
    at     timestamptz NOT NULL,
    body   text NOT NULL -- JSON
);
