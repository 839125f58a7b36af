ALTER TABLE revoked_sites ADD COLUMN retired INTEGER NOT NULL DEFAULT 0;

-- The new keys of rebuilt peers that wait for an administrator.
CREATE TABLE unconfirmed_keys (
    site TEXT PRIMARY KEY,
    key  TEXT NOT NULL
) STRICT;

-- The last rebuild of each peer. All that was received from it before belongs to a lost site.
CREATE TABLE rebuilt_sites (
    site        TEXT PRIMARY KEY,
    key         TEXT NOT NULL,
    at          INTEGER NOT NULL,
    former_keys TEXT NOT NULL, -- JSON
    statement   TEXT NOT NULL -- JSON of the last signed statement about audiences before the rebuild
) STRICT;
