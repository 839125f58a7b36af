-- Mute rules hide known noise from the queue. Muted alerts are stored, but not shared.
CREATE TABLE mutes (
    id         TEXT    PRIMARY KEY,
    source     TEXT    NOT NULL, -- empty fields match every alert
    title      TEXT    NOT NULL,
    asset      TEXT    NOT NULL,
    ioc        TEXT    NOT NULL,
    reason     TEXT    NOT NULL,
    until      INTEGER NOT NULL,
    added_at   INTEGER NOT NULL,
    person     TEXT    NOT NULL,
    verified   INTEGER NOT NULL,
    hidden     INTEGER NOT NULL, -- number of alerts that the rule has hidden
    next       TEXT, -- position from which older open alerts are compared with the rule; NULL: all were
    deleted_at INTEGER -- the rule hides nothing; the row stays until its alerts are back in the queue
) STRICT;

ALTER TABLE alerts ADD COLUMN muted_by TEXT NOT NULL DEFAULT '';
CREATE INDEX alerts_muted ON alerts (muted_by, id) WHERE muted_by <> '';
CREATE INDEX alerts_muted_age ON alerts (updated_at, id) WHERE muted_by <> ''; -- for retention
