-- The site log: entries about alerts, such as notes, that this site wrote or received. Sites number the entries that they
-- send; an entry without a position is not sent.
CREATE TABLE site_log (
    id         TEXT    PRIMARY KEY,
    position   INTEGER NOT NULL, -- 0: none
    site       TEXT    NOT NULL, -- the author
    kind       TEXT    NOT NULL,
    about      TEXT    NOT NULL,
    about_site TEXT    NOT NULL, -- origin of the alert that the entry is about; empty: this site
    about_id   TEXT    NOT NULL, -- ID of that alert at its origin
    ord        INTEGER NOT NULL,
    at         INTEGER NOT NULL,
    person     TEXT    NOT NULL,
    verified   INTEGER NOT NULL,
    tlp        TEXT    NOT NULL,
    body       TEXT    NOT NULL, -- the JSON that was signed
    key        TEXT    NOT NULL,
    signature  TEXT    NOT NULL,
    stray_at   INTEGER -- when the entry was stored, if its alert was not stored yet
) STRICT;
CREATE UNIQUE INDEX site_log_position ON site_log (position) WHERE position > 0;
CREATE INDEX site_log_about ON site_log (about_id, ord);
CREATE INDEX site_log_stray ON site_log (stray_at) WHERE stray_at IS NOT NULL;

CREATE TABLE site_log_head (
    one       INTEGER PRIMARY KEY,
    position  INTEGER NOT NULL, -- the highest one
    announced INTEGER NOT NULL  -- the one that the last extra heartbeat announced
) STRICT;
INSERT INTO site_log_head (one, position, announced) VALUES (1, 0, 0);

-- How far this site has read the logs of its peers, and how far they have read this one.
CREATE TABLE log_peers (
    peer      TEXT    PRIMARY KEY,
    read_upto INTEGER NOT NULL DEFAULT 0,
    announced INTEGER, -- NULL: the peer has no site log
    asked_at  INTEGER,
    waiting   INTEGER NOT NULL DEFAULT 0, -- the last request has no answer yet
    recovery  INTEGER NOT NULL DEFAULT 0, -- a new value asks the peer to return what this site has lost
    sent      INTEGER NOT NULL DEFAULT 0,
    gate      TEXT    NOT NULL DEFAULT '{}', -- JSON of the gate with which the last page was made
    returned  INTEGER NOT NULL DEFAULT 0  -- the recovery of the peer that was answered
) STRICT;

-- Keys that were replaced. They prove who wrote older entries.
CREATE TABLE former_keys (
    site        TEXT    NOT NULL,
    key         TEXT    NOT NULL,
    PRIMARY KEY (site, key)
) STRICT;
