ALTER TABLE revoked_sites ADD COLUMN retired boolean NOT NULL DEFAULT FALSE;

-- The new keys of rebuilt peers that wait for an administrator.
CREATE TABLE unconfirmed_keys (
    site text PRIMARY KEY,
    key  text NOT NULL
);

-- The last rebuild of each peer. All that was received from it before belongs to a lost site.
CREATE TABLE rebuilt_sites (
    site        text PRIMARY KEY,
    key         text NOT NULL,
    at          timestamptz NOT NULL,
    former_keys text NOT NULL, -- JSON
    statement   text NOT NULL -- JSON of the last signed statement about audiences before the rebuild
);
