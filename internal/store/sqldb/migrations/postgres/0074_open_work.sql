-- The entries of the index site_log_touches whose alerts may still be new: see package workdb. Triggers fill the table,
-- so that no writer can hide an alert, not even a function of an older version.
CREATE TABLE open_touches (
    entry_id   text COLLATE "C" NOT NULL PRIMARY KEY REFERENCES site_log (id) ON DELETE CASCADE,
    site       text COLLATE "C" NOT NULL,
    about_site text COLLATE "C" NOT NULL,
    about_id   text COLLATE "C" NOT NULL
);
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
    origin text COLLATE "C" NOT NULL PRIMARY KEY,
    alerts bigint NOT NULL,
    until  timestamptz NOT NULL
);

CREATE OR REPLACE FUNCTION auroramesh_add_touch() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO open_touches VALUES (NEW.id, NEW.site, NEW.about_site, NEW.about_id);
    RETURN NULL;
END $$;
CREATE TRIGGER touch_added AFTER INSERT ON site_log FOR EACH ROW
    WHEN (NEW.about <> NEW.about_id AND
    (NEW.about_site <> '' AND NEW.about_site <> NEW.site AND NOT (NEW.verified AND substr(NEW.person, 1, 9) = 'function:')
    AND (NEW.kind <> 'status' OR NEW.body <> replace(NEW.body, '"to":"new"', ''))) IS TRUE)
    EXECUTE FUNCTION auroramesh_add_touch();

CREATE OR REPLACE FUNCTION auroramesh_set_touches() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    DELETE FROM open_touches WHERE entry_id IN
        (SELECT id FROM site_log WHERE about_id = NEW.origin_alert_id AND about_site = NEW.origin_site);
    INSERT INTO open_touches SELECT sl.id, sl.site, sl.about_site, sl.about_id FROM site_log AS sl
        WHERE NEW.status = 'new' AND sl.about_id = NEW.origin_alert_id AND sl.about_site = NEW.origin_site AND
        (sl.about_site <> '' AND sl.about_site <> sl.site AND NOT (sl.verified AND substr(sl.person, 1, 9) = 'function:')
        AND (sl.kind <> 'status' OR sl.body <> replace(sl.body, '"to":"new"', ''))) IS TRUE
        ON CONFLICT DO NOTHING;
    RETURN NULL;
END $$;
CREATE TRIGGER touches_changed AFTER UPDATE OF status ON alerts FOR EACH ROW
    WHEN (NEW.origin_site IS NOT NULL AND OLD.status <> NEW.status)
    EXECUTE FUNCTION auroramesh_set_touches();

CREATE OR REPLACE FUNCTION auroramesh_subtract_totals() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    UPDATE alert_totals SET alerts = alerts -
        (SELECT count(*) FROM deleted WHERE origin_site = origin AND created_at < until)
        WHERE origin IN (SELECT origin_site FROM deleted);
    RETURN NULL;
END $$;
CREATE TRIGGER totals_deleted AFTER DELETE ON alerts REFERENCING OLD TABLE AS deleted
    FOR EACH STATEMENT EXECUTE FUNCTION auroramesh_subtract_totals();
