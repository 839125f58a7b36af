-- The site log: entries about alerts, such as notes, that this site wrote or received. Sites number the entries that they
-- send; an entry without a position is not sent.
CREATE TABLE site_log (
    id         text COLLATE "C" PRIMARY KEY,
    position   bigint      NOT NULL, -- 0: none
    site       text COLLATE "C" NOT NULL, -- the author
    kind       text COLLATE "C" NOT NULL,
    about      text COLLATE "C" NOT NULL,
    about_site text COLLATE "C" NOT NULL, -- origin of the alert that the entry is about; empty: this site
    about_id   text COLLATE "C" NOT NULL, -- ID of that alert at its origin
    ord        bigint      NOT NULL,
    at         timestamptz NOT NULL,
    person     text        NOT NULL,
    verified   boolean     NOT NULL,
    tlp        text COLLATE "C" NOT NULL,
    body       text        NOT NULL, -- the JSON that was signed
    key        text COLLATE "C" NOT NULL,
    signature  text COLLATE "C" NOT NULL,
    stray_at   timestamptz -- when the entry was stored, if its alert was not stored yet
);
CREATE UNIQUE INDEX site_log_position ON site_log (position) WHERE position > 0;
CREATE INDEX site_log_about ON site_log (about_id, ord);
CREATE INDEX site_log_stray ON site_log (stray_at) WHERE stray_at IS NOT NULL;

CREATE TABLE site_log_head (
    one       bigint PRIMARY KEY,
    position  bigint NOT NULL, -- the highest one
    announced bigint NOT NULL  -- the one that the last extra heartbeat announced
);
INSERT INTO site_log_head (one, position, announced) VALUES (1, 0, 0);

-- How far this site has read the logs of its peers, and how far they have read this one.
CREATE TABLE log_peers (
    peer      text COLLATE "C" PRIMARY KEY,
    read_upto bigint NOT NULL DEFAULT 0,
    announced bigint, -- NULL: the peer has no site log
    asked_at  timestamptz,
    waiting   boolean NOT NULL DEFAULT false, -- the last request has no answer yet
    recovery  bigint NOT NULL DEFAULT 0, -- a new value asks the peer to return what this site has lost
    sent      bigint NOT NULL DEFAULT 0,
    gate      text   NOT NULL DEFAULT '{}', -- JSON of the gate with which the last page was made
    returned  bigint NOT NULL DEFAULT 0  -- the recovery of the peer that was answered
);

-- Keys that were replaced. They prove who wrote older entries.
CREATE TABLE former_keys (
    site        text COLLATE "C" NOT NULL,
    key         text COLLATE "C" NOT NULL,
    PRIMARY KEY (site, key)
);
