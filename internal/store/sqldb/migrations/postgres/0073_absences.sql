-- Up to when this site has the changes of the old alerts of a peer, and which closed alerts it has missed.
CREATE TABLE catch_ups (
    peer           text COLLATE "C" NOT NULL PRIMARY KEY,
    complete_until timestamptz NOT NULL,
    gap            text NOT NULL DEFAULT 'null'
);
INSERT INTO catch_ups (peer, complete_until) SELECT peer, window_until FROM reconciliations WHERE direction = 'inbound';

-- The shared alerts of this site that retention has deleted, without their content.
CREATE TABLE deleted_alerts (
    id              text COLLATE "C" NOT NULL PRIMARY KEY,
    version         bigint NOT NULL,
    status          text NOT NULL,
    shared_severity text NOT NULL,
    tlp             text NOT NULL, -- red also stands for a retraction
    source          text NOT NULL,
    created_at      timestamptz NOT NULL,
    updated_at      timestamptz NOT NULL
);
CREATE INDEX deleted_alerts_updated ON deleted_alerts (updated_at, id);
