-- The people who sign in with a password.
CREATE TABLE people (
    id              TEXT PRIMARY KEY,
    name            TEXT NOT NULL,
    folded          TEXT NOT NULL, -- the name as it is compared
    role            TEXT NOT NULL,
    generation      TEXT NOT NULL, -- changes with each new link and with its use
    password_hash   TEXT NOT NULL,
    factor          TEXT NOT NULL,
    step            INTEGER NOT NULL, -- of the last accepted code
    link_hash       TEXT NOT NULL,
    link_expires_at INTEGER,
    signed_in_at    INTEGER
) STRICT;
CREATE UNIQUE INDEX people_by_name ON people (folded);

CREATE TABLE person_sessions (
    hash       TEXT PRIMARY KEY,
    person_id  TEXT NOT NULL,
    created_at INTEGER NOT NULL,
    expires_at INTEGER NOT NULL
) STRICT;

-- The failed and running attempts of a name or an address.
CREATE TABLE sign_in_attempts (
    hash     TEXT PRIMARY KEY,
    attempts INTEGER NOT NULL,
    since    INTEGER NOT NULL
) STRICT;

-- The people whom the identity provider has signed in.
CREATE TABLE issuer_people (
    subject      TEXT PRIMARY KEY,
    name         TEXT NOT NULL,
    signed_in_at INTEGER NOT NULL
) STRICT;
