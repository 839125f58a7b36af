-- The sources of records, and the senders of HTTP requests.
CREATE TABLE sources (
    name         TEXT PRIMARY KEY NOT NULL,
    created_at   INTEGER NOT NULL,
    activity     TEXT NOT NULL, -- JSON
    last_cursor  TEXT NOT NULL,
    worker       TEXT NOT NULL, -- the replica that runs it
    worker_until INTEGER,
    problem      TEXT NOT NULL -- why this replica cannot read or store records, or empty
) STRICT;

-- The last rejected records of each source.
CREATE TABLE rejected_records (
    id     TEXT PRIMARY KEY NOT NULL, -- UUIDv7
    source TEXT NOT NULL,
    at     INTEGER NOT NULL,
    body   TEXT NOT NULL -- JSON
) STRICT;
