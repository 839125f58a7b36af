-- How far the database has followed the streams, the last recovery, the last backup, and the last reading of the clock.
CREATE TABLE recovery (
    one   bigint PRIMARY KEY,
    state text NOT NULL -- JSON
);
INSERT INTO recovery (one, state) VALUES (1, '{}');

-- The restrictions that the tokens of peers have named, and that the database lacked.
CREATE TABLE lost_restrictions (
    number bigint PRIMARY KEY
);

-- Has rows only while an erasure overwrites the free pages of SQLite.
CREATE TABLE filler (
    id    bigint PRIMARY KEY,
    zeros bytea NOT NULL
);
