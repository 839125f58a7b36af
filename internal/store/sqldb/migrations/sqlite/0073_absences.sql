-- Up to when this site has the changes of the old alerts of a peer, and which closed alerts it has missed.
CREATE TABLE catch_ups (
    peer           TEXT NOT NULL PRIMARY KEY,
    complete_until INTEGER NOT NULL,
    gap            TEXT NOT NULL DEFAULT 'null'
) STRICT;
INSERT INTO catch_ups (peer, complete_until) SELECT peer, window_until FROM reconciliations WHERE direction = 'inbound';

-- The shared alerts of this site that retention has deleted, without their content.
CREATE TABLE deleted_alerts (
    id              TEXT NOT NULL PRIMARY KEY,
    version         INTEGER NOT NULL,
    status          TEXT NOT NULL,
    shared_severity TEXT NOT NULL,
    tlp             TEXT NOT NULL, -- red also stands for a retraction
    source          TEXT NOT NULL,
    created_at      INTEGER NOT NULL,
    updated_at      INTEGER NOT NULL
) STRICT;
CREATE INDEX deleted_alerts_updated ON deleted_alerts (updated_at, id);
