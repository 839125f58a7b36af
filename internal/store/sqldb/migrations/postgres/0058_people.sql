-- The people who sign in with a password.
CREATE TABLE people (
    id              text COLLATE "C" PRIMARY KEY,
    name            text NOT NULL,
    folded          text COLLATE "C" NOT NULL, -- the name as it is compared
    role            text NOT NULL,
    generation      text NOT NULL, -- changes with each new link and with its use
    password_hash   text NOT NULL,
    factor          text NOT NULL,
    step            bigint NOT NULL, -- of the last accepted code
    link_hash       text NOT NULL,
    link_expires_at timestamptz,
    signed_in_at    timestamptz
);
CREATE UNIQUE INDEX people_by_name ON people (folded);

CREATE TABLE person_sessions (
    hash       text COLLATE "C" PRIMARY KEY,
    person_id  text COLLATE "C" NOT NULL,
    created_at timestamptz NOT NULL,
    expires_at timestamptz NOT NULL
);

-- The failed and running attempts of a name or an address.
CREATE TABLE sign_in_attempts (
    hash     text COLLATE "C" PRIMARY KEY,
    attempts bigint NOT NULL,
    since    timestamptz NOT NULL
);

-- The people whom the identity provider has signed in.
CREATE TABLE issuer_people (
    subject      text COLLATE "C" PRIMARY KEY,
    name         text NOT NULL,
    signed_in_at timestamptz NOT NULL
);
