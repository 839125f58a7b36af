-- Mute rules for the alerts of a peer have their own table with the same columns. Version 0.4.0 and older must not
-- find them: they would mute their own alerts, and share those of the peer when a rule is deleted.
ALTER TABLE mutes ADD COLUMN origin text NOT NULL DEFAULT ''; -- always empty
CREATE TABLE peer_mutes (
    id         text COLLATE "C" PRIMARY KEY,
    source     text NOT NULL,
    title      text NOT NULL,
    asset      text NOT NULL,
    ioc        text NOT NULL,
    reason     text NOT NULL,
    until      timestamptz NOT NULL,
    added_at   timestamptz NOT NULL,
    person     text NOT NULL,
    verified   boolean NOT NULL,
    hidden     bigint NOT NULL,
    next       text,
    deleted_at timestamptz,
    policy     bigint NOT NULL,
    origin     text NOT NULL
);
