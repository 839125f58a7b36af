-- The policy that this site applies, in a single row.
CREATE TABLE policy (
    one          INTEGER PRIMARY KEY,
    publisher    TEXT NOT NULL DEFAULT '', -- the site that published the policy
    entry_id     TEXT NOT NULL DEFAULT '', -- the entry of site_log that published it
    number       INTEGER NOT NULL DEFAULT 0, -- 0: this site applies no policy
    sha256       TEXT NOT NULL DEFAULT '', -- of the list of its files
    rules        TEXT NOT NULL DEFAULT '{}', -- JSON of policy.yaml
    files        TEXT NOT NULL DEFAULT '[]', -- JSON: path, SHA-256 and size of each file
    person       TEXT NOT NULL DEFAULT '',
    verified     INTEGER NOT NULL DEFAULT 0,
    published_at INTEGER,
    applied_at   INTEGER,
    gate_at      INTEGER, -- when the gate of the policy last changed or ended
    problem      TEXT NOT NULL DEFAULT '' -- why the newest policy is not applied
) STRICT;
INSERT INTO policy (one) VALUES (1);

ALTER TABLE mutes ADD COLUMN policy INTEGER NOT NULL DEFAULT 0; -- number of the policy that contains the rule; 0: a person added it
ALTER TABLE sites ADD COLUMN policy TEXT NOT NULL DEFAULT 'null'; -- JSON of what the site reports about its policy; null: nothing
