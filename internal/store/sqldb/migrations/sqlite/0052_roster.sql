-- The newest list of hubs and revocations that the authority has signed.
CREATE TABLE roster (
    one     INTEGER PRIMARY KEY,
    state   TEXT NOT NULL, -- JSON of what the heartbeat reports about it
    standby TEXT NOT NULL,
    signed  TEXT NOT NULL
) STRICT;
INSERT INTO roster (one, state, standby, signed) VALUES (1, '{}', '', '');

-- The peers that the roster revokes.
CREATE TABLE revoked_sites (
    site TEXT PRIMARY KEY
) STRICT;

ALTER TABLE sites ADD COLUMN roster TEXT NOT NULL DEFAULT 'null'; -- JSON of what the site reports about its roster; null: nothing
