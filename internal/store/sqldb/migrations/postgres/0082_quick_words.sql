-- The short bits of a block include the ends of values, so the function search computes them again.
DELETE FROM short_word_blocks;
UPDATE word_blocks SET has_short = false WHERE has_short;
