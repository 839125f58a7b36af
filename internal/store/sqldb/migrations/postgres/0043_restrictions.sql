-- Each change of a gate, a pinned key and so on. JetStream has a copy, from which a restored site applies missing ones.
CREATE TABLE restrictions (
    number   bigint PRIMARY KEY, -- microseconds since 1970, or the previous number plus 1
    key      text COLLATE "C" NOT NULL, -- what has changed, for example gate/site-b/outbound
    body     text NOT NULL, -- JSON of the new state
    sequence bigint NOT NULL -- of the copy in the stream; 0: none yet
);
CREATE INDEX restrictions_key ON restrictions (key, number);
CREATE INDEX restrictions_sequence ON restrictions (sequence);

CREATE TABLE restriction_head (
    one    bigint PRIMARY KEY,
    number bigint NOT NULL -- the highest one so far
);
INSERT INTO restriction_head (one, number) VALUES (1, 0);

-- The reasons for which this site sends no alerts.
CREATE TABLE holds (
    reason text COLLATE "C" PRIMARY KEY,
    since  timestamptz NOT NULL
);

-- The token that this site keeps for each peer. It names the newest restriction of the peer.
CREATE TABLE peer_tokens (
    peer  text COLLATE "C" PRIMARY KEY,
    token text COLLATE "C" NOT NULL
);

ALTER TABLE sites ADD COLUMN sharing text NOT NULL DEFAULT 'null'; -- JSON of what the site reports about its sharing; null: nothing
