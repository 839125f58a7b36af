-- The problems that an administrator has marked as known.
CREATE TABLE known_problems (
    id      TEXT NOT NULL PRIMARY KEY,
    problem TEXT NOT NULL -- JSON
) STRICT;
