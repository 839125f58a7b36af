-- The kinds of problems in the last heartbeat of a peer, as JSON.
ALTER TABLE sites ADD COLUMN problems text NOT NULL DEFAULT 'null';

-- The problems of which a target was notified, until it is notified of their end.
CREATE TABLE reported_problems (
    target  text NOT NULL,
    about   text NOT NULL,
    problem text NOT NULL, -- JSON
    PRIMARY KEY (target, about)
);
