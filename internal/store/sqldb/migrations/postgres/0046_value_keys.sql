-- The key by which a question finds a mark: see package match. Empty: the function search has not computed it yet.
ALTER TABLE alert_marks ADD COLUMN key text COLLATE "C" NOT NULL DEFAULT '';
CREATE INDEX alert_marks_key ON alert_marks (key, created_at, site);

-- Whether a stored alert of any site matches the indicator.
ALTER TABLE indicators ADD COLUMN matched boolean NOT NULL DEFAULT false;
CREATE INDEX indicators_matched ON indicators (added_at) WHERE matched;

-- Queries count alerts from these indexes alone. Their columns have few values, so they stay small.
CREATE INDEX alerts_counts ON alerts (status, severity, muted_by, source, origin_source, origin_site, tlp);
CREATE INDEX alerts_sensor ON alerts (origin_source) WHERE origin_source IS NOT NULL;
