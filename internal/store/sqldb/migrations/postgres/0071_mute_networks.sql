-- Whether a network in the rule matches its addresses. It does not in the rules of version 0.5.0 and older.
ALTER TABLE mutes ADD COLUMN networks boolean NOT NULL DEFAULT false;
ALTER TABLE peer_mutes ADD COLUMN networks boolean NOT NULL DEFAULT false;
