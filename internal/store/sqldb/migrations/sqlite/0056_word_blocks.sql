-- A query for a word skips the blocks of alerts that cannot contain it: see package worddb.
CREATE TABLE word_blocks (
    until_at INTEGER PRIMARY KEY, -- the block has the alerts that arrived after after_at, up to this time
    after_at INTEGER NOT NULL,
    alerts   INTEGER NOT NULL,
    bits     BLOB NOT NULL
) STRICT;

-- When the alerts arrived whose blocks are missing or outdated. Triggers fill it, so that no writer can omit a change,
-- not even a function of an older version.
CREATE TABLE word_changes (created_at INTEGER NOT NULL) STRICT;
CREATE INDEX word_changes_time ON word_changes (created_at);
INSERT INTO word_changes SELECT created_at FROM alerts ORDER BY created_at LIMIT 1;

CREATE TRIGGER words_added AFTER INSERT ON alerts BEGIN INSERT INTO word_changes VALUES (NEW.created_at); END;
CREATE TRIGGER words_deleted AFTER DELETE ON alerts BEGIN INSERT INTO word_changes VALUES (OLD.created_at); END;
CREATE TRIGGER words_changed AFTER UPDATE ON alerts
    WHEN ((OLD.created_at, OLD.title, OLD.description, OLD.external_id, OLD.source, OLD.origin_source,
        OLD.iocs, OLD.mitre_techniques, OLD.affected_assets, OLD.assets_total)
    IS DISTINCT FROM (NEW.created_at, NEW.title, NEW.description, NEW.external_id, NEW.source, NEW.origin_source,
        NEW.iocs, NEW.mitre_techniques, NEW.affected_assets, NEW.assets_total))
    BEGIN INSERT INTO word_changes VALUES (NEW.created_at); END;
