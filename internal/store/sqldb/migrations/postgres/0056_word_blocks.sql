-- A query for a word skips the blocks of alerts that cannot contain it: see package worddb.
CREATE TABLE word_blocks (
    until_at timestamptz PRIMARY KEY, -- the block has the alerts that arrived after after_at, up to this time
    after_at timestamptz NOT NULL,
    alerts   integer NOT NULL,
    bits     bytea NOT NULL
);

-- When the alerts arrived whose blocks are missing or outdated. Triggers fill it, so that no writer can omit a change,
-- not even a function of an older version.
CREATE TABLE word_changes (created_at timestamptz NOT NULL);
CREATE INDEX word_changes_time ON word_changes (created_at);
INSERT INTO word_changes SELECT created_at FROM alerts ORDER BY created_at LIMIT 1;

-- A query reads a few bytes of each block, so the bits stay in the row and are not compressed.
ALTER TABLE word_blocks ALTER COLUMN bits SET STORAGE PLAIN;

-- The function outlives a restore, which drops only tables.
CREATE OR REPLACE FUNCTION auroramesh_note_words() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    IF TG_OP = 'UPDATE' THEN
        INSERT INTO word_changes VALUES (NEW.created_at);
    ELSE
        INSERT INTO word_changes SELECT DISTINCT created_at FROM changed;
    END IF;
    RETURN NULL;
END $$;
CREATE TRIGGER words_added AFTER INSERT ON alerts REFERENCING NEW TABLE AS changed
    FOR EACH STATEMENT EXECUTE FUNCTION auroramesh_note_words();
CREATE TRIGGER words_deleted AFTER DELETE ON alerts REFERENCING OLD TABLE AS changed
    FOR EACH STATEMENT EXECUTE FUNCTION auroramesh_note_words();
CREATE TRIGGER words_changed AFTER UPDATE ON alerts FOR EACH ROW
    WHEN ((OLD.created_at, OLD.title, OLD.description, OLD.external_id, OLD.source, OLD.origin_source,
        OLD.iocs, OLD.mitre_techniques, OLD.affected_assets, OLD.assets_total)
    IS DISTINCT FROM (NEW.created_at, NEW.title, NEW.description, NEW.external_id, NEW.source, NEW.origin_source,
        NEW.iocs, NEW.mitre_techniques, NEW.affected_assets, NEW.assets_total))
    EXECUTE FUNCTION auroramesh_note_words();
