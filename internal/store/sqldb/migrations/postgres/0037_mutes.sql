-- Mute rules hide known noise from the queue. Muted alerts are stored, but not shared.
CREATE TABLE mutes (
    id         text COLLATE "C" PRIMARY KEY,
    source     text        NOT NULL, -- empty fields match every alert
    title      text        NOT NULL,
    asset      text        NOT NULL,
    ioc        text        NOT NULL,
    reason     text        NOT NULL,
    until      timestamptz NOT NULL,
    added_at   timestamptz NOT NULL,
    person     text        NOT NULL,
    verified   boolean     NOT NULL,
    hidden     bigint      NOT NULL, -- number of alerts that the rule has hidden
    next       text, -- position from which older open alerts are compared with the rule; NULL: all were
    deleted_at timestamptz -- the rule hides nothing; the row stays until its alerts are back in the queue
);

ALTER TABLE alerts ADD COLUMN muted_by text COLLATE "C" NOT NULL DEFAULT '';
CREATE INDEX alerts_muted ON alerts (muted_by, id) WHERE muted_by <> '';
CREATE INDEX alerts_muted_age ON alerts (updated_at, id) WHERE muted_by <> ''; -- for retention
