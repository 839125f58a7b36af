-- When the sensor last changed the finding. NULL: its last record did not say so.
ALTER TABLE findings ADD COLUMN changed_at timestamptz;
