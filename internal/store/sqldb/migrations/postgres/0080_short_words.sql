-- The bits of a block for words of two and three bytes: see package worddb. A search reads a block without them, such as
-- one of an older version.
CREATE TABLE short_word_blocks (
    until_at timestamptz PRIMARY KEY REFERENCES word_blocks (until_at) ON DELETE CASCADE,
    after_at timestamptz NOT NULL,
    bits     bytea NOT NULL
);
ALTER TABLE short_word_blocks ALTER COLUMN bits SET STORAGE PLAIN;

ALTER TABLE word_blocks ADD COLUMN has_short boolean NOT NULL DEFAULT false;
CREATE INDEX word_blocks_without_short ON word_blocks (until_at) WHERE NOT has_short;
