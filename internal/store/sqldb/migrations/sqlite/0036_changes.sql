-- Clients read the alerts that have changed since their last request.
CREATE INDEX alerts_updated ON alerts (updated_at, id);
