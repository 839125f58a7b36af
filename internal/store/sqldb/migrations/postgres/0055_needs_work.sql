-- The queue counts the alerts that need work from this index, however many others their origins have closed. The
-- conditions of these indexes are also in querydb/work.go.
CREATE INDEX alerts_work ON alerts (status, severity, muted_by, source, origin_source, origin_site, tlp)
    WHERE (status = 'new' AND (origin_status IN ('resolved', 'false_positive') OR retracted_at IS NOT NULL)) IS NOT TRUE;

-- These two find the closed ones that a person at this site has touched.
CREATE INDEX alerts_ended ON alerts (origin_alert_id, origin_site)
    WHERE (status = 'new' AND (origin_status IN ('resolved', 'false_positive') OR retracted_at IS NOT NULL)) IS TRUE;
CREATE INDEX site_log_touches ON site_log (site, about_id, about_site)
    WHERE (about_site <> '' AND about_site <> site AND NOT (verified AND substr(person, 1, 9) = 'function:')
        AND (kind <> 'status' OR body <> replace(body, '"to":"new"', ''))) IS TRUE;

-- A query for a word reads the notes without the other entries.
CREATE INDEX site_log_notes ON site_log (kind) WHERE kind = 'note';
