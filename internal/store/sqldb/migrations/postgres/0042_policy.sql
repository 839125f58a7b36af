-- The policy that this site applies, in a single row.
CREATE TABLE policy (
    one          bigint PRIMARY KEY,
    publisher    text COLLATE "C" NOT NULL DEFAULT '', -- the site that published the policy
    entry_id     text COLLATE "C" NOT NULL DEFAULT '', -- the entry of site_log that published it
    number       bigint NOT NULL DEFAULT 0, -- 0: this site applies no policy
    sha256       text COLLATE "C" NOT NULL DEFAULT '', -- of the list of its files
    rules        text NOT NULL DEFAULT '{}', -- JSON of policy.yaml
    files        text NOT NULL DEFAULT '[]', -- JSON: path, SHA-256 and size of each file
    person       text NOT NULL DEFAULT '',
    verified     boolean NOT NULL DEFAULT false,
    published_at timestamptz,
    applied_at   timestamptz,
    gate_at      timestamptz, -- when the gate of the policy last changed or ended
    problem      text NOT NULL DEFAULT '' -- why the newest policy is not applied
);
INSERT INTO policy (one) VALUES (1);

ALTER TABLE mutes ADD COLUMN policy bigint NOT NULL DEFAULT 0; -- number of the policy that contains the rule; 0: a person added it
ALTER TABLE sites ADD COLUMN policy text NOT NULL DEFAULT 'null'; -- JSON of what the site reports about its policy; null: nothing
