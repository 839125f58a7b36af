-- Mute rules for the alerts of a peer have their own table with the same columns. Version 0.4.0 and older must not
-- find them: they would mute their own alerts, and share those of the peer when a rule is deleted.
ALTER TABLE mutes ADD COLUMN origin TEXT NOT NULL DEFAULT ''; -- always empty
CREATE TABLE peer_mutes (
    id         TEXT PRIMARY KEY,
    source     TEXT NOT NULL,
    title      TEXT NOT NULL,
    asset      TEXT NOT NULL,
    ioc        TEXT NOT NULL,
    reason     TEXT NOT NULL,
    until      INTEGER NOT NULL,
    added_at   INTEGER NOT NULL,
    person     TEXT NOT NULL,
    verified   INTEGER NOT NULL,
    hidden     INTEGER NOT NULL,
    next       TEXT,
    deleted_at INTEGER,
    policy     INTEGER NOT NULL,
    origin     TEXT NOT NULL
) STRICT;
