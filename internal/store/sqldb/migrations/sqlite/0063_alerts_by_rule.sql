-- The queue folds the alerts that need work by their rule. The condition is also in querydb/work.go.
CREATE INDEX alerts_rules ON alerts (severity, title, source, origin_source, created_at, origin_site)
    WHERE (status NOT IN ('resolved', 'false_positive') AND muted_by = '' AND
        (status = 'new' AND (origin_status IN ('resolved', 'false_positive') OR retracted_at IS NOT NULL)) IS NOT TRUE)
    IS TRUE;

-- Alerts with an owner keep their own row.
CREATE INDEX site_log_owners ON site_log (at) WHERE kind = 'owner';
