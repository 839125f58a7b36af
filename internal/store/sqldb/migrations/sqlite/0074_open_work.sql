-- The entries of the index site_log_touches whose alerts may still be new: see package workdb. Triggers fill the table,
-- so that no writer can hide an alert, not even a function of an older version.
CREATE TABLE open_touches (
    entry_id   TEXT NOT NULL PRIMARY KEY REFERENCES site_log (id) ON DELETE CASCADE,
    site       TEXT NOT NULL,
    about_site TEXT NOT NULL,
    about_id   TEXT NOT NULL
) STRICT;
INSERT INTO open_touches SELECT sl.id, sl.site, sl.about_site, sl.about_id FROM site_log AS sl
    WHERE sl.about <> sl.about_id AND
    (sl.about_site <> '' AND sl.about_site <> sl.site AND NOT (sl.verified AND substr(sl.person, 1, 9) = 'function:')
    AND (sl.kind <> 'status' OR sl.body <> replace(sl.body, '"to":"new"', ''))) IS TRUE;
DELETE FROM open_touches WHERE (about_site, about_id) IN (SELECT origin_site, origin_alert_id FROM alerts
    WHERE origin_site IS NOT NULL AND status <> 'new');
CREATE INDEX open_touches_site ON open_touches (site, about_id, about_site);

CREATE INDEX cases_offered ON cases (offered_to, closed, severity DESC, updated_at DESC, id);
CREATE INDEX cases_changed ON cases (changed_at, id);
CREATE INDEX cases_updated ON cases (updated_at);
CREATE INDEX case_alerts_case ON case_alerts (case_id, about);
CREATE INDEX alerts_open_at_origin ON alerts (created_at, id)
    WHERE (status IN ('resolved', 'false_positive') AND origin_status NOT IN ('resolved', 'false_positive')
        AND retracted_at IS NULL) IS TRUE;

-- The number of the stored alerts of a peer that have arrived before a time.
CREATE TABLE alert_totals (
    origin TEXT NOT NULL PRIMARY KEY,
    alerts INTEGER NOT NULL,
    until  INTEGER NOT NULL
) STRICT;

CREATE TRIGGER touch_added AFTER INSERT ON site_log
    WHEN (NEW.about <> NEW.about_id AND
    (NEW.about_site <> '' AND NEW.about_site <> NEW.site AND NOT (NEW.verified AND substr(NEW.person, 1, 9) = 'function:')
    AND (NEW.kind <> 'status' OR NEW.body <> replace(NEW.body, '"to":"new"', ''))) IS TRUE)
BEGIN
    INSERT INTO open_touches VALUES (NEW.id, NEW.site, NEW.about_site, NEW.about_id);
END;

CREATE TRIGGER touches_changed AFTER UPDATE OF status ON alerts
    WHEN (NEW.origin_site IS NOT NULL AND OLD.status <> NEW.status)
BEGIN
    DELETE FROM open_touches WHERE entry_id IN
        (SELECT id FROM site_log WHERE about_id = NEW.origin_alert_id AND about_site = NEW.origin_site);
    INSERT INTO open_touches SELECT sl.id, sl.site, sl.about_site, sl.about_id FROM site_log AS sl
        WHERE NEW.status = 'new' AND sl.about_id = NEW.origin_alert_id AND sl.about_site = NEW.origin_site AND
        (sl.about_site <> '' AND sl.about_site <> sl.site AND NOT (sl.verified AND substr(sl.person, 1, 9) = 'function:')
        AND (sl.kind <> 'status' OR sl.body <> replace(sl.body, '"to":"new"', ''))) IS TRUE
        ON CONFLICT DO NOTHING;
END;

CREATE TRIGGER totals_deleted AFTER DELETE ON alerts WHEN OLD.origin_site IS NOT NULL
BEGIN
    UPDATE alert_totals SET alerts = alerts - 1 WHERE origin = OLD.origin_site AND OLD.created_at < until;
END;
