-- The number of the rules by which data was derived from the entry: see package logrules. Version 0.3.0 and older leave 0.
ALTER TABLE site_log ADD COLUMN derived_by bigint NOT NULL DEFAULT 0;
CREATE INDEX site_log_derived ON site_log (derived_by);

-- The same number for the column rules, and the entry for which it holds. Version 0.3.0 and older change only entry_id.
ALTER TABLE policy ADD COLUMN derived_by bigint NOT NULL DEFAULT 0;
ALTER TABLE policy ADD COLUMN derived_from text NOT NULL DEFAULT '';
