-- The short bits of a block include the ends of values, so the function search computes them again.
DELETE FROM short_word_blocks;
UPDATE word_blocks SET has_short = 0 WHERE has_short;

-- A search for a word reads all notes. In this index, they are next to each other.
DROP INDEX site_log_notes;
CREATE INDEX site_log_notes ON site_log (kind, body) WHERE kind = 'note';
