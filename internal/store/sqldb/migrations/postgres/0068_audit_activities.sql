-- What was done to which objects. Empty in the records of version 0.4.0 and older.
ALTER TABLE audit ADD COLUMN verb text NOT NULL DEFAULT '';
ALTER TABLE audit ADD COLUMN object text NOT NULL DEFAULT '';
ALTER TABLE audit ADD COLUMN object_ids text NOT NULL DEFAULT '';
ALTER TABLE audit ADD COLUMN details text NOT NULL DEFAULT '';
