-- The kinds of problems in the last heartbeat of a peer, as JSON.
ALTER TABLE sites ADD COLUMN problems TEXT NOT NULL DEFAULT 'null';

-- The problems of which a target was notified, until it is notified of their end.
CREATE TABLE reported_problems (
    target  TEXT NOT NULL,
    about   TEXT NOT NULL,
    problem TEXT NOT NULL, -- JSON
    PRIMARY KEY (target, about)
) STRICT;
