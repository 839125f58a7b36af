-- How far the database has followed the streams, the last recovery, the last backup, and the last reading of the clock.
CREATE TABLE recovery (
    one   INTEGER PRIMARY KEY,
    state TEXT NOT NULL -- JSON
) STRICT;
INSERT INTO recovery (one, state) VALUES (1, '{}');

-- The restrictions that the tokens of peers have named, and that the database lacked.
CREATE TABLE lost_restrictions (
    number INTEGER PRIMARY KEY
) STRICT;

-- Has rows only while an erasure overwrites the free pages of SQLite.
CREATE TABLE filler (
    id    INTEGER PRIMARY KEY,
    zeros BLOB NOT NULL
) STRICT;
