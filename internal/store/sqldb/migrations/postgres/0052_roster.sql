-- The newest list of hubs and revocations that the authority has signed.
CREATE TABLE roster (
    one     bigint PRIMARY KEY,
    state   text NOT NULL, -- JSON of what the heartbeat reports about it
    standby text NOT NULL,
    signed  text NOT NULL
);
INSERT INTO roster (one, state, standby, signed) VALUES (1, '{}', '', '');

-- The peers that the roster revokes.
CREATE TABLE revoked_sites (
    site text PRIMARY KEY
);

ALTER TABLE sites ADD COLUMN roster text NOT NULL DEFAULT 'null'; -- JSON of what the site reports about its roster; null: nothing
