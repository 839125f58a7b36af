-- Each change of a gate, a pinned key and so on. JetStream has a copy, from which a restored site applies missing ones.
CREATE TABLE restrictions (
    number   INTEGER PRIMARY KEY, -- microseconds since 1970, or the previous number plus 1
    key      TEXT NOT NULL, -- what has changed, for example gate/site-b/outbound
    body     TEXT NOT NULL, -- JSON of the new state
    sequence INTEGER NOT NULL -- of the copy in the stream; 0: none yet
) STRICT;
CREATE INDEX restrictions_key ON restrictions (key, number);
CREATE INDEX restrictions_sequence ON restrictions (sequence);

CREATE TABLE restriction_head (
    one    INTEGER PRIMARY KEY,
    number INTEGER NOT NULL -- the highest one so far
) STRICT;
INSERT INTO restriction_head (one, number) VALUES (1, 0);

-- The reasons for which this site sends no alerts.
CREATE TABLE holds (
    reason TEXT PRIMARY KEY,
    since  INTEGER NOT NULL
) STRICT;

-- The token that this site keeps for each peer. It names the newest restriction of the peer.
CREATE TABLE peer_tokens (
    peer  TEXT PRIMARY KEY,
    token TEXT NOT NULL
) STRICT;

ALTER TABLE sites ADD COLUMN sharing TEXT NOT NULL DEFAULT 'null'; -- JSON of what the site reports about its sharing; null: nothing
