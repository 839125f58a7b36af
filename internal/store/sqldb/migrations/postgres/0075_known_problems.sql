-- The problems that an administrator has marked as known.
CREATE TABLE known_problems (
    id      text NOT NULL PRIMARY KEY,
    problem text NOT NULL -- JSON
);
