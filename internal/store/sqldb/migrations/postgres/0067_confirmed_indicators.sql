-- The risk for block lists that a person has confirmed, or empty.
ALTER TABLE indicators ADD COLUMN confirmed text NOT NULL DEFAULT '';
