-- For the query is:retracted.
CREATE INDEX alerts_retracted ON alerts (created_at, id) WHERE retracted_at IS NOT NULL;
