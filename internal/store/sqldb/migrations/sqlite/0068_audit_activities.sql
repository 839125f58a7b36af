-- What was done to which objects. Empty in the records of version 0.4.0 and older.
ALTER TABLE audit ADD COLUMN verb TEXT NOT NULL DEFAULT '';
ALTER TABLE audit ADD COLUMN object TEXT NOT NULL DEFAULT '';
ALTER TABLE audit ADD COLUMN object_ids TEXT NOT NULL DEFAULT '';
ALTER TABLE audit ADD COLUMN details TEXT NOT NULL DEFAULT '';
