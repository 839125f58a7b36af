-- The bits of a block for words of two and three bytes: see package worddb. A search reads a block without them, such as
-- one of an older version.
CREATE TABLE short_word_blocks (
    until_at INTEGER PRIMARY KEY REFERENCES word_blocks (until_at) ON DELETE CASCADE,
    after_at INTEGER NOT NULL,
    bits     BLOB NOT NULL
) STRICT;

ALTER TABLE word_blocks ADD COLUMN has_short INTEGER NOT NULL DEFAULT 0;
CREATE INDEX word_blocks_without_short ON word_blocks (until_at) WHERE NOT has_short;
