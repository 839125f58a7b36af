-- The hash of the series to which the event belongs, such as the fingerprint of Alertmanager. Empty: none.
ALTER TABLE findings ADD COLUMN series text COLLATE "C" NOT NULL DEFAULT '';
CREATE INDEX findings_series ON findings (series) WHERE series <> '' AND open;
